package logging

import (
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"strconv"
	"syscall"

	"github.com/go-logr/logr"
	"k8s.io/klog/v2"

	"github.com/proa-project/proa/internal/sys/logfile"
	"github.com/proa-project/proa/internal/sys/redact"
)

// debugVerbosity is the klog verbosity with PROA_DEBUG. From 3 on, the API server logs the URL of each request, which
// for exec includes the command, and support bundles include the log.
const debugVerbosity = "2"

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
		// klog drops a library's verbose entries before they reach the handler, unless its global verbosity allows them.
		if err := new(klog.Level).Set(debugVerbosity); err != nil {
			return fmt.Errorf("klog verbosity: %w", err)
		}
	}
	handler := streamLog{slog.NewTextHandler(out, &slog.HandlerOptions{Level: level, ReplaceAttr: withoutSecrets})}
	slog.SetDefault(slog.New(handler))
	klog.SetLogger(logr.FromSlogHandler(handler))
	return nil
}

// withoutSecrets masks the message or an attribute of a log entry.
func withoutSecrets(_ []string, a slog.Attr) slog.Attr {
	if kind := a.Value.Kind(); kind != slog.KindString && kind != slog.KindAny {
		return a
	}
	text := a.Value.String()
	if masked := redact.Text(text); masked != text {
		return slog.String(a.Key, masked)
	}
	return a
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
		return logfile.Open(path, true)
	case inJournal(stderr):
		log, err := logfile.Open(path, false)
		return io.MultiWriter(os.Stderr, log), err
	}
	return os.Stderr, nil
}

// inJournal reports whether the file is connected to the systemd journal. See JOURNAL_STREAM in systemd.exec(5).
func inJournal(file fs.FileInfo) bool {
	s, ok := file.Sys().(*syscall.Stat_t)
	return ok && os.Getenv("JOURNAL_STREAM") == strconv.FormatUint(s.Dev, 10)+":"+strconv.FormatUint(s.Ino, 10)
}
