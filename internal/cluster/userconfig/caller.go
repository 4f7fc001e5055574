package userconfig

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/proa-project/proa/internal/sys/procstat"
)

// CallersFiles returns the kubeconfig files that the calling user's kubectl reads.
func CallersFiles() []string {
	if paths := os.Getenv("KUBECONFIG"); paths != "" {
		return filepath.SplitList(paths)
	}
	if paths := DroppedBySudo("KUBECONFIG"); paths != "" {
		return filepath.SplitList(paths)
	}
	if user, _ := CallingUser(); user.Home != "" {
		return []string{user.Kubeconfig()}
	}
	return nil
}

// DroppedBySudo returns the value of a variable in the environment of the sudo that started this process. By default,
// sudo does not pass it on, which would silently change the cluster that a command is for.
func DroppedBySudo(variable string) string {
	parent := os.Getppid()
	if p, err := procstat.Read(parent); err != nil || p.Name != "sudo" {
		return ""
	}
	environment, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", parent)) // only root can read this file
	for entry := range strings.SplitSeq(string(environment), "\x00") {
		if value, ok := strings.CutPrefix(entry, variable+"="); ok {
			return value
		}
	}
	return ""
}
