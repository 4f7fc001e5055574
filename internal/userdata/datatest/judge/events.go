package judge

import (
	"errors"
	"os"
	"slices"
	"testing/synctest"
	"time"

	"github.com/proa-project/proa/internal/userdata/datatest"
)

// Events are those that need no other program.
var Events = []Event{
	{"a backup is due", (*Site).NextBackup},
	{"two backups are due", func(s *Site) { s.NextBackup(); s.NextBackup() }},
	{"a restore outlasts a backup and its prune", (*Site).restoreSlowly},
	{"the leader changes", (*Site).lead},
	{"the leader is paused during a backup, and replaced", (*Site).pauseLeader},
	{"the clock is set back", func(s *Site) { s.stepClock(-time.Duration(1+s.Rand.IntN(1000)) * interval) }},
	{"days pass", (*Site).passDays},

	{"a file is deleted", func(s *Site) { s.Harm("", nil) }},
	{"a file is truncated", func(s *Site) { s.Harm("", func(data []byte) []byte { return data[:s.Rand.IntN(len(data)+1)] }) }},
	{"a file is corrupted", func(s *Site) { s.Harm("", s.Corrupt) }},
	{"a pack is corrupted", func(s *Site) { s.Harm("/data/", s.Corrupt) }},
	{"a file is replaced by another", (*Site).replaceFile},
	{"a lifecycle rule deletes all files", (*Site).deleteAll},

	{"a backup is too large", (*Site).overflow},
	{"the storage hangs", (*Site).hang},
	{"the storage vanishes", func(s *Site) { s.hide(false) }},
	{"the storage returns empty", func(s *Site) { s.hide(true) }},
}

// NextBackup changes the volume, and lets an interval pass.
func (s *Site) NextBackup() {
	s.stepClock(interval)
	s.settle()
}

// stepClock changes the volume too, because the step makes a backup due.
func (s *Site) stepClock(step time.Duration) {
	s.change("changing", 16<<10)
	s.locked(func() { s.offset += step })
}

// passDays ends the time in which repaired damage still raises an alarm. The next backup repairs what is left of it.
func (s *Site) passDays() {
	s.NextBackup()
	s.wasHarmed = false
	s.stepClock(48 * time.Hour)
}

// Harm edits one of the files whose path contains a text, or deletes it if edit is nil. It returns its path, or "".
func (s *Site) Harm(containing string, edit func([]byte) []byte) string {
	all := s.Files(containing)
	if len(all) == 0 {
		return ""
	}
	path := all[s.Rand.IntN(len(all))]
	s.Log("it is", path)
	s.NoteHarm()
	if edit == nil {
		datatest.Check(s.T, os.Remove(path))
		return path
	}

	// The events follow each other faster than the timestamps of a filesystem advance.
	modified := time.Time{}
	for _, other := range s.Files("") {
		if info, err := os.Stat(other); err == nil && info.ModTime().After(modified) {
			modified = info.ModTime()
		}
	}
	if s.lastHarm.After(modified) {
		modified = s.lastHarm
	}
	s.lastHarm = modified.Add(time.Millisecond)

	data, err := os.ReadFile(path)
	datatest.Check(s.T, errors.Join(err, os.Remove(path), os.WriteFile(path, edit(data), 0o600), os.Chtimes(path, s.lastHarm, s.lastHarm)))
	return path
}

// NoteHarm allows the alarm that asks users to check their storage.
func (s *Site) NoteHarm() { s.wasHarmed = true }

// Corrupt changes one byte.
func (s *Site) Corrupt(data []byte) []byte {
	if len(data) > 0 {
		data[s.Rand.IntN(len(data))]++
	}
	return data
}

func (s *Site) replaceFile() {
	all := s.Files("")
	other, err := os.ReadFile(all[s.Rand.IntN(len(all))])
	datatest.Check(s.T, err)
	s.Harm("", func([]byte) []byte { return other })
}

func (s *Site) deleteAll() {
	s.NoteHarm()
	for _, path := range s.Files("") {
		datatest.Check(s.T, os.Remove(path))
	}
}

// restoreSlowly reads the oldest good backup, which expires meanwhile.
func (s *Site) restoreSlowly() {
	good := slices.DeleteFunc(s.list(), func(name string) bool { return s.restore(name, nil) != nil })
	err := s.restore(good[len(good)-1], func() {
		s.stepClock(interval)
		synctest.Sleep(time.Minute)
	})
	if err != nil {
		s.Fatalf("a restore has lost its data: %v", err)
	}
}

// pauseLeader stops the leader at one of its operations. It continues after its successor has backed up and pruned.
func (s *Site) pauseLeader() {
	paused := make(chan struct{})
	defer close(paused)
	s.locked(func() {
		s.thaw = paused
		s.untilHang = s.Rand.IntN(60)
	})
	s.stepClock(interval)
	synctest.Sleep(10 * time.Second)

	s.locked(func() { s.thaw = nil })
	s.lead()
	s.settle()
}

// overflow leaves so little room that the backup fails near its end, if at all. A smaller one must then fit.
func (s *Site) overflow() {
	const dump = 200 << 10
	s.locked(func() { s.quota = s.size("") + dump + 16<<10 + s.Rand.Int64N(3<<10) })
	s.mayFail = true
	s.change("dump", dump)
	s.NextBackup()

	broken := s.broken()
	hasFit := s.checkLast(broken) == nil
	s.mayFail = hasFit || len(broken) > 0
	s.change("dump", dump/4)
	s.NextBackup()

	s.locked(func() { s.quota = 0 })
	s.mayFail = false
	s.change("dump", 0)
	s.stepClock(interval)
}

func (s *Site) hang() {
	s.locked(func() {
		s.thaw = make(chan struct{})
		s.untilHang = s.Rand.IntN(2) * s.Rand.IntN(5)
	})
	s.duringOutage()
	s.resume()
}

// duringOutage checks the time before a backup is due, or after.
func (s *Site) duringOutage() {
	s.isAway = true
	if s.Rand.IntN(2) == 0 {
		s.stepClock(interval)
	}
	s.settle()
	s.isAway = false
}

// hide takes the directory away for a while. Nothing tells an empty one in its place from the loss of all backups.
func (s *Site) hide(leavesEmpty bool) {
	datatest.Check(s.T, os.Rename(s.Dir, s.Dir+".away"))
	if leavesEmpty {
		s.NoteHarm()
		datatest.Check(s.T, os.Mkdir(s.Dir, 0o700))
		s.settle()
		for range s.Rand.IntN(keep + 1) {
			s.NextBackup()
		}
	} else {
		s.duringOutage()
	}
	datatest.Check(s.T, errors.Join(os.RemoveAll(s.Dir), os.Rename(s.Dir+".away", s.Dir)))
}
