package etcd

import (
	"errors"
	"os"
	"testing"
)

func TestACopyOfAMemberIsACloneUntilItIsRehomed(t *testing.T) {
	original, copied := t.TempDir(), t.TempDir()
	err := errors.Join(writeIncarnation(original, 0), NoteHome(original), os.CopyFS(copied, os.DirFS(original)), NoteHome(copied))
	if err != nil || IsClone(original) || !IsClone(copied) {
		t.Fatalf("got %v; the original is a clone: %v, and the copy: %v", err, IsClone(original), IsClone(copied))
	}
	if err := Rehome(copied); err != nil || IsClone(copied) {
		t.Errorf("got %v, want the copy to be at home", err)
	}
}

func TestACloneOfADiskHasOtherHardware(t *testing.T) {
	recorded := home{Inode: 1, UUID: "a", Cards: []string{"1", "2"}}
	for name, c := range map[string]struct {
		now  home
		want bool
	}{
		"another VM":         {home{Inode: 1, UUID: "b", Cards: recorded.Cards}, true},
		"other cards":        {home{Inode: 1, UUID: "a", Cards: []string{"3"}}, true},
		"a card is replaced": {home{Inode: 1, UUID: "a", Cards: []string{"2", "3"}}, false},
		"nothing is visible": {home{Inode: 1}, false},
	} {
		if got := recorded.differs(c.now); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
