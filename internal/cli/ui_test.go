package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/diagnose/explain"
)

// TestBrowserGetsAFile checks that the secret URL is not among the arguments of a command,
// which every user of the machine can read.
func TestBrowserGetsAFile(t *testing.T) {
	home, programs := t.TempDir(), t.TempDir()
	opener := "#!/bin/sh\necho \"$*\" >" + home + "/arguments.part\ncat \"$1\" >" + home + "/page\nmv " + home + "/arguments.part " + home + "/arguments\n"
	if err := os.WriteFile(filepath.Join(programs, "xdg-open"), []byte(opener), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", programs+":"+os.Getenv("PATH"))
	t.Setenv("HOME", home)
	t.Setenv("SUDO_UID", "")
	t.Setenv("DISPLAY", ":0")
	done := openBrowser("http://127.0.0.1:1/?token=secret")
	var arguments []byte
	for deadline := time.Now().Add(time.Minute); len(arguments) == 0 && time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		arguments, _ = os.ReadFile(filepath.Join(home, "arguments"))
	}
	path := strings.TrimSpace(string(arguments))
	info, err := os.Stat(path)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Fatalf("opened %q: %v %v", path, info, err)
	}
	if page, _ := os.ReadFile(filepath.Join(home, "page")); !strings.Contains(string(page), "url=http://127.0.0.1:1/?token=secret") {
		t.Errorf("the file has %s", page)
	}
	if done(); fileExists(path) {
		t.Error("the file is still there")
	}
}

// TestWhyWithoutTheNode checks what users are told who may read a pod and not ask its node.
func TestWhyWithoutTheNode(t *testing.T) {
	pod := &v1.Pod{Spec: v1.PodSpec{NodeName: "vm"}, Status: v1.PodStatus{
		Phase: v1.PodPending, StartTime: &metav1.Time{Time: time.Now()},
		ContainerStatuses: []v1.ContainerStatus{{Name: "app", State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: "ErrImagePull", Message: "no such tag"}}}},
	}}
	a := explain.Answer{Pod: pod, Explanation: statusAlone(pod)}
	a.Find()
	if len(a.Findings) != 1 || a.Findings[0].Subject != "app" || a.Findings[0].Because != "ErrImagePull: no such tag" {
		t.Errorf("findings: %+v", a.Findings)
	}
}
