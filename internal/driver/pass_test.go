package driver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/proa-project/proa/internal/cluster/handle"
	"github.com/proa-project/proa/internal/cluster/handle/link"
	"github.com/proa-project/proa/internal/sys/keptfile"
)

// echoSession returns a session in which every command prints its arguments, and then its input.
func echoSession(t *testing.T, client Client) *session {
	echo := link.Handle(func(_ context.Context, command link.Command, data ssh.Channel) (any, error) {
		fmt.Fprintln(data, strings.Join(command.Args[1:], " "))
		_, err := io.Copy(data, data)
		return 0, err
	})
	return sessionWith(t, client, map[link.Op]link.Handler{link.OpRun: echo})
}

func sessionWith(t *testing.T, client Client, handlers map[link.Op]link.Handler) *session {
	upR, upW, upErr := os.Pipe()
	downR, downW, downErr := os.Pipe()
	if err := errors.Join(upErr, downErr); err != nil {
		t.Fatal(err)
	}
	go func() {
		if gateway, err := link.Accept(upR, downW); err == nil { // Connect reports a failure
			gateway.Serve(handlers)
		}
	}()

	conn, err := link.Connect(downR, upW)
	if err != nil {
		t.Fatal(err)
	}
	go conn.Serve(nil)
	t.Cleanup(func() { conn.Close() })
	return &session{Conn: conn, cluster: &cluster{Client: client, name: "a"}}
}

func TestStreamsPassThroughTheContainerUnchanged(t *testing.T) {
	t.Chdir(newHome(t))
	input := "\x00--data-dir " + link.DataDir("a") // in a message, this is replaced
	for typed, want := range map[string]string{
		"backup - --volumes":   "backup --volumes=true -\n",
		"restore -":            "restore -\n\x00--name a",
		"restore - --export -": "restore --export=- -\n" + input,
	} {
		var out bytes.Buffer
		s := echoSession(t, Client{In: strings.NewReader(input), Out: &out, Err: io.Discard})
		if err := s.pass(t.Context(), parseLine(t, strings.Fields(typed))); err != nil || out.String() != want {
			t.Errorf("%s: got %q, %v", typed, &out, err)
		}
	}
}

func TestAFailedCommandDeliversOnlyTheFileThatItHasReported(t *testing.T) {
	respond := func(text string, code int) link.Handler {
		return func(_ context.Context, _ []byte, data ssh.Channel) (any, error) {
			_, err := io.WriteString(data, text)
			return code, err
		}
	}

	local := filepath.Join(newHome(t), "backup")
	for report, want := range map[string]string{"it is written\n": "new", "": "old"} {
		check(t, os.WriteFile(local, []byte("old"), 0o600))
		var out bytes.Buffer
		handlers := map[link.Op]link.Handler{link.OpRun: respond(report, 1), link.OpGet: respond("new", 0)}
		handlers[link.OpExists] = link.FileHandlers()[link.OpExists]
		s := sessionWith(t, Client{Out: &out, Err: io.Discard}, handlers)

		err := s.runAndDownload(t.Context(), s.cluster.command("backup"), nil, map[string]string{"remote": local})
		if !errors.Is(err, handle.ExitCode(1)) || out.String() != report {
			t.Errorf("got %v and the report %q, want exit code 1 and %q", err, &out, report)
		}
		got, err := os.ReadFile(local)
		check(t, err)
		if string(got) != want {
			t.Errorf("after the report %q, the file has %q, want %q", report, got, want)
		}
	}
}

func TestABackupThatTheContainerHasKeptIsKeptHere(t *testing.T) {
	dir, scratch := newHome(t), t.TempDir()
	local, remote := filepath.Join(dir, "backup"), filepath.Join(scratch, "backup")
	check(t, os.WriteFile(local, []byte("old"), 0o600))
	old, err := os.Stat(local)
	check(t, err)
	check(t, os.WriteFile(keptfile.Name(local, old), []byte("any"), 0o600))

	handlers := link.FileHandlers()
	handlers[link.OpRun] = func(context.Context, []byte, ssh.Channel) (any, error) {
		copied, err := os.Stat(remote)
		if err != nil {
			return 1, err
		}
		return 0, errors.Join(os.Rename(remote, keptfile.Name(remote, copied)), os.WriteFile(remote, []byte("new"), 0o600))
	}
	s := sessionWith(t, Client{Out: io.Discard, Err: io.Discard}, handlers)
	check(t, s.Upload(t.Context(), local, remote))
	check(t, s.runAndDownload(t.Context(), s.cluster.command("backup"), nil, map[string]string{remote: local}))

	for file, want := range map[string]string{local: "new", keptfile.Name(local, old): "any", keptfile.Name(local, old) + "-2": "old"} {
		if got, err := os.ReadFile(file); string(got) != want {
			t.Errorf("%s has %q (%v), want %q", file, got, err, want)
		}
	}
}
