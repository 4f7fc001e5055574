package kind

import (
	"crypto/rand"
	"testing"
)

func TestOnlyOneCommandCreatesACluster(t *testing.T) {
	name := rand.Text()
	for range 2 {
		release, err := reserveName(name)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := reserveName(name); err == nil {
			t.Error("the name was reserved twice")
		}
		release()
	}
}
