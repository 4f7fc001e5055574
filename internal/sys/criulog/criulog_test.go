package criulog

import "testing"

func TestTheCauseIsTheFirstErrorThatMatters(t *testing.T) {
	const start = "(00.10) Dumping processes (pid: 180 comm: postgres)\n" +
		"(00.11) Error (criu/util.c:1534): rlimit: Can't setup RLIMIT_NOFILE for self: Operation not permitted\n"
	const failure = "(00.14) Error (criu/cr-dump.c:389): Can't get rlimit 0: Operation not permitted\n" +
		"(00.15) Error (criu/cr-dump.c:1975): Dumping FAILED.\n"

	for log, want := range map[string]string{"": "", start: "", start + failure: "Can't get rlimit 0: Operation not permitted"} {
		if got := Cause([]byte(log)); got != want {
			t.Errorf("Cause(%q) = %q, want %q", log, got, want)
		}
	}
}
