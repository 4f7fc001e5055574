package judge

import (
	"archive/tar"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/repository"
	"github.com/proa-project/proa/internal/userdata/schedule"
)

// The status must be true after noticeWithin. A retry may take until retryWithin.
const noticeWithin, retryWithin = 3*time.Minute + 30*time.Second, 40 * time.Minute

// expectations are what the events have done to the storage.
type expectations struct {
	isAway    bool // it hangs, or has vanished
	mayFail   bool // it may be too small
	wasHarmed bool // within a day
	lastHarm  time.Time
	judged    int // how many backups had been written when the schedule last settled
}

// settle runs the schedule until all invariants hold.
func (s *Site) settle() {
	for waited := noticeWithin; ; waited += noticeWithin {
		synctest.Sleep(noticeWithin)
		status, _ := s.schedule.Status(s.Context())
		broken := s.broken()
		if err := s.checkTruth(path.Base(status.Last), status.Problems, broken); err != nil {
			s.Fatalf("%v\nalarms: %q", err, status.Problems)
		}

		alarmsErr, spaceErr := s.checkAlarms(status.Problems, broken), s.checkSpace(status.Problems, broken)
		err := errors.Join(alarmsErr, spaceErr)
		if err == nil {
			s.locked(func() { s.judged = len(s.written) })
			return
		}
		if waited > retryWithin {
			s.Fatalf("%v\nalarms: %q\nfiles:\n%s", err, status.Problems, strings.Join(s.Files(""), "\n"))
		}
	}
}

// checkTruth returns an error if the status calls a backup good that is not, or is silent about a problem.
func (s *Site) checkTruth(last string, alarms []string, broken map[string]error) error {
	if s.isAway {
		if len(alarms) == 0 {
			return errors.New("the storage is away, but there is no alarm")
		}
		return nil
	}

	for name, err := range broken {
		sequence := strings.Split(name, "_")[2]
		isNamed := func(alarm string) bool {
			return strings.Contains(alarm, "damaged") && strings.Contains(alarm, sequence)
		}
		if name == last || !slices.ContainsFunc(alarms, isNamed) {
			return fmt.Errorf("%s is called good: %w", name, err)
		}
	}
	if last != "." && !slices.Contains(s.list(), last) {
		return fmt.Errorf("%s is called good, but is gone", last)
	}
	if err := s.checkLast(broken); err != nil && len(alarms) == 0 {
		return fmt.Errorf("there is no alarm: %w", err)
	}
	return nil
}

// checkAlarms returns an error if the last backup should be good by now, or if an alarm has no cause.
func (s *Site) checkAlarms(alarms []string, broken map[string]error) error {
	if s.isAway {
		return nil
	}
	if err := s.checkLast(broken); err != nil && !s.mayFail {
		return err
	} else if err != nil {
		return nil
	}

	for _, alarm := range alarms {
		isAboutBackups := strings.Contains(alarm, "damaged") || strings.Contains(alarm, "cannot tell which data is needed")
		isAboutStorage := strings.Contains(alarm, "check the storage") || strings.Contains(alarm, "put back an intact copy")
		hasCause := isAboutBackups && len(broken) > 0 || isAboutStorage && s.wasHarmed
		if !hasCause {
			return fmt.Errorf("nothing needs the user, but there is the alarm %q", alarm)
		}
	}
	return nil
}

// checkLast returns an error unless a restore of the latest backup brings back the volume as it is now.
func (s *Site) checkLast(broken map[string]error) error {
	all := s.list()
	if len(all) == 0 {
		return errors.New("there is no backup")
	}
	var isCurrent bool
	s.locked(func() { isCurrent = maps.Equal(s.contents[all[0]], s.volume) })
	if !isCurrent {
		return fmt.Errorf("the last backup, %s, lacks the volume's changes", all[0])
	}
	return broken[all[0]]
}

// checkSpace returns an error if a prune has left too much. One that is lost keeps its data until it would have expired.
func (s *Site) checkSpace(alarms []string, broken map[string]error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isAway || s.mayFail || len(s.written) == s.judged {
		return nil
	}
	listed := s.list()
	if good := len(listed) - len(broken); good > keep || len(listed) > 2*keep {
		return fmt.Errorf("%d backups are kept, and %d of them are good", len(listed), good)
	}
	if strings.Contains(fmt.Sprint(alarms), "cannot tell which data is needed") {
		return nil // checkAlarms demands a cause
	}

	kept := slices.Clone(s.attempts[max(0, len(s.attempts)-keep):])
	for _, name := range slices.Concat(listed, s.written[max(0, len(s.written)-keep):]) {
		kept = append(kept, s.contents[name])
	}
	const perBackup = 3 << 10 // its object, trees, index and snapshot
	needed := int64(perBackup * 2 * keep)
	counted := map[string]bool{}
	for _, volume := range kept {
		for _, content := range volume {
			if !counted[content] {
				needed += int64(len(content))
			}
			counted[content] = true
		}
	}
	if size := s.size(""); size > 2*needed {
		return fmt.Errorf("the storage holds %d bytes, and the kept backups need %d", size, needed)
	}
	return nil
}

func (s *Site) store() *schedule.Store { return schedule.Directory{Path: s.Dir}.Open() }

// list returns the names of the backups, the last first.
func (s *Site) list() (names []string) {
	all, _ := s.store().List(s.Context()) // a directory that has vanished has none
	for _, o := range all {
		names = append(names, o.Name())
	}
	return names
}

// broken returns the listed backups that do not restore exactly.
func (s *Site) broken() map[string]error {
	broken := map[string]error{}
	for _, name := range s.list() {
		if err := s.restore(name, nil); err != nil {
			broken[name] = err
		}
	}
	return broken
}

// restore compares a backup with what was in the volume. It calls meanwhile, if that is set, before it reads the volume.
func (s *Site) restore(name string, meanwhile func()) error {
	store := s.store()
	content, err := store.Download(s.Context(), name, "")
	if err != nil {
		return err
	}
	defer content.Close()

	got := files{}
	visitor := repository.Visitor{WantsStorage: func(string) bool {
		if meanwhile != nil {
			meanwhile()
		}
		return true
	}}
	visitor.Visitor = archive.Visitor{Entry: func(header *tar.Header, content io.Reader) error {
		data, err := io.ReadAll(content)
		if header.Typeflag == tar.TypeReg {
			got[path.Base(header.Name)] = string(data)
		}
		return err
	}}
	_, err = repository.Backup{Archive: content, Files: store.Repository}.Read(s.Context(), visitor)

	var mismatch error
	s.locked(func() {
		if !maps.Equal(got, s.contents[name]) {
			mismatch = errors.New("it restores other files")
		}
	})
	return cmp.Or(err, mismatch)
}
