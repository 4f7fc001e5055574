package main

import (
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/sys/hosttest"
)

func TestMain(m *testing.M) {
	if os.Getenv("BE_VERIFY") != "" {
		main()
		return
	}
	os.Exit(m.Run())
}

// Each target of this Makefile logs its name, and runs the script .cache/NAME if that exists.
const repository = `
git init -q . && mkdir -p .cache docs/internals && echo .cache >.gitignore
printf 'a b c:\n\t@printf $@ >>.cache/ran; [ ! -f .cache/$@ ] || sh .cache/$@\n' >Makefile
git add . && git commit -qm first`

func isolated(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "BE_VERIFY=1", "GIT_AUTHOR_NAME=t", "GIT_COMMITTER_NAME=t", "EMAIL=t@example.com"}
	return cmd
}

func shell(t *testing.T, script string) string {
	t.Helper()
	out, err := isolated("sh", "-ec", script).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
	return string(out)
}

// expect runs the command, and checks which suites ran, whether it succeeded, and its output.
func expect(t *testing.T, args, ran string, ok bool, output string, env ...string) {
	t.Helper()
	shell(t, ": >.cache/ran")
	cmd := isolated("/proc/self/exe", strings.Fields(args)...)
	cmd.Env = append(cmd.Env, env...)
	out, err := cmd.CombinedOutput()
	if got := shell(t, "cat .cache/ran"); got != ran || (err == nil) != ok || !regexp.MustCompile(output).Match(out) {
		t.Fatalf("ran %q, want %q; error %v, want success: %t; want %s in:\n%s", got, ran, err, ok, output, out)
	}
}

func TestOnlyAPassOnTheSameCodeIsSkipped(t *testing.T) {
	hosttest.NeedProgram(t, "make")
	t.Chdir(t.TempDir())
	shell(t, repository+"; echo false >.cache/b")
	expect(t, "a", "", false, "RUN changes", "RUN=one")
	expect(t, "a", "", false, "ARGS changes", "ARGS=-upstream")
	expect(t, "a b c", "abc", false, `b +\| failed +\| [0-9a-f]{8} \| \w+s`, "MAKEFLAGS=i")
	shell(t, "echo 'touch docs/internals/conformance.md' >.cache/b")
	expect(t, "a b c", "b", true, `b +\| passed at attempt 2`)
	expect(t, "a b c", "", true, "")
	for _, change := range []string{
		"touch new", "echo x >new", "chmod +x new", "mv new other", "echo >>Makefile", "echo { >.cache/verify/a.json",
	} {
		shell(t, change)
		expect(t, "-list a", "", false, "1 of 1 suites")
		expect(t, "a", "a", true, "")
	}
	for _, same := range []string{"git add .", "git commit -qm second", "git commit --amend -qm reworded"} {
		shell(t, same)
		expect(t, "a", "", true, "")
	}
	shell(t, "rm other")
	expect(t, "a", "a", true, "")
	shell(t, "echo 'touch edited' >.cache/c")
	expect(t, "c", "c", false, changed)
}

func TestAKilledRunStopsItsSuiteAndResumes(t *testing.T) {
	hosttest.NeedProgram(t, "make")
	t.Chdir(t.TempDir())
	shell(t, repository)
	expect(t, "a b c", "abc", true, "") // these results must not outlive a fresh start
	shell(t, "mkfifo .cache/held; echo 'exec >.cache/held; sleep 60 && echo survived' >.cache/b")
	cmd := isolated("/proc/self/exe", "-fresh", "a", "b", "c")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	kill := func() { _, _ = cmd.Process.Kill(), cmd.Wait() }
	defer kill()
	held, err := os.Open(".cache/held") // blocks until b runs
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	expect(t, "c", "", false, "another run")
	kill()
	if out, err := io.ReadAll(held); len(out) > 0 || err != nil {
		t.Fatalf("the suite was not stopped: %s, %v", out, err)
	}
	expect(t, "-list a b c", "", false, `a +\| passed.*\n. b +\| unfinished.*\n. c +\| not run`)
	shell(t, "rm .cache/b")
	expect(t, "a b c", "bc", true, "")
}
