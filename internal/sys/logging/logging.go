package logging

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"strconv"
	"sync"
	"syscall"

	"github.com/go-logr/logr"
	"golang.org/x/sys/unix"
	"k8s.io/klog/v2"
)

const (
	// logLimit is the size in bytes at which the server log is rotated, and logBackups is the number of old logs kept.
	// proa.log.1 is the newest.
	logLimit   = 10 << 20
	logBackups = 3
)

// SetUp configures slog and klog to write to standard error in one format. If the server runs in the background, they
// also write to the file at path.
func SetUp(path string) error {
	out, err := logOutput(path)
	if err != nil {
		return err
	}
	level := slog.LevelInfo
	if os.Getenv("PROA_DEBUG") != "" {
		level = slog.LevelDebug
	}
	handler := streamLog{slog.NewTextHandler(out, &slog.HandlerOptions{Level: level})}
	slog.SetDefault(slog.New(handler))
	klog.SetLogger(logr.FromSlogHandler(handler))
	return nil
}

// logOutput returns the log destination, which is stderr by default. If `proa up` redirected stderr to the log file at
// path, logs go directly to that file. If stderr is the systemd journal, logs go to both the journal and the file.
func logOutput(path string) (io.Writer, error) {
	stderr, err := os.Stderr.Stat()
	if err != nil {
		return nil, fmt.Errorf("standard error: %w", err)
	}
	file, err := os.Stat(path)
	switch {
	case err == nil && os.SameFile(stderr, file):
		return openLog(path, true)
	case inJournal(stderr):
		log, err := openLog(path, false)
		return io.MultiWriter(os.Stderr, log), err
	}
	return os.Stderr, nil
}

// inJournal reports whether the file is connected to the systemd journal. See JOURNAL_STREAM in systemd.exec(5).
func inJournal(file fs.FileInfo) bool {
	s, ok := file.Sys().(*syscall.Stat_t)
	return ok && os.Getenv("JOURNAL_STREAM") == strconv.FormatUint(s.Dev, 10)+":"+strconv.FormatUint(s.Ino, 10)
}

// logFile is a log file that is rotated when it reaches its size limit.
type logFile struct {
	path     string
	limit    int64
	standard bool // redirect standard output and error to the file too

	mu   sync.Mutex
	file *os.File
	size int64
}

func openLog(path string, standard bool) (*logFile, error) {
	l := &logFile{path: path, limit: logLimit, standard: standard}
	return l, l.open()
}

// Write appends to the log, and rotates it first if the text would exceed the limit.
func (l *logFile) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.size > 0 && l.size+int64(len(line)) > l.limit {
		if err := l.rotate(); err != nil {
			return 0, err
		}
	}
	n, err := l.file.Write(line)
	l.size += int64(n)
	return n, err
}

func (l *logFile) open() error {
	file, err := os.OpenFile(l.path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return fmt.Errorf("server's log: %w", err)
	}
	info, err := file.Stat()
	if err != nil {
		file.Close()
		return fmt.Errorf("server's log: %w", err)
	}
	if l.standard {
		for _, fd := range []int{1, 2} {
			if err := unix.Dup3(int(file.Fd()), fd, 0); err != nil {
				file.Close()
				return fmt.Errorf("server's log: %w", err)
			}
		}
	}
	if l.file != nil {
		l.file.Close()
	}
	l.file, l.size = file, info.Size()
	return nil
}

func (l *logFile) rotate() error {
	name := func(n int) string { return l.path + "." + strconv.Itoa(n) }
	for n := logBackups; n > 1; n-- {
		if err := os.Rename(name(n-1), name(n)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("server's log: %w", err)
		}
	}
	if err := os.Rename(l.path, name(1)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("server's log: %w", err)
	}
	return l.open()
}
