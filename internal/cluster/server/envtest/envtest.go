// Package envtest installs the scripts through which controller-runtime's envtest runs proa as etcd, kube-apiserver and kubectl.
package envtest

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/proa-project/proa/internal/config/kubeversion"
	"github.com/proa-project/proa/internal/config/version"
	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/process"
	"github.com/proa-project/proa/internal/sys/trust"
)

// Install writes the scripts to the user's cache directory, and returns a shell command that points KUBEBUILDER_ASSETS at them.
func Install(s kubeversion.Selection) (string, error) {
	flags, err := serverFlags(s)
	if err != nil {
		return "", err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "proa", "envtest", version.Proa)
	dir += fmt.Sprintf("-%.4x", sha256.Sum256([]byte(flags))) // suites for several versions may run concurrently
	if err := trust.CheckTarget(dir); err != nil {
		return "", err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	for name, command := range map[string]string{"etcd": "envtest etcd", "kube-apiserver": "envtest kube-apiserver" + flags, "kubectl": "kubectl"} {
		script := fmt.Sprintf("#!/bin/sh\nexec %s %s \"$@\"\n", quoteShell(process.Executable()), command)
		if err := atomicfile.Write(filepath.Join(dir, name), []byte(script), 0o755); err != nil {
			return "", err
		}
	}
	return "export KUBEBUILDER_ASSETS=" + quoteShell(dir), nil
}

// serverFlags validates s, and returns the shell words that select it. They name the latest version too, because the
// scripts outlive an upgrade of the binary that they run.
func serverFlags(s kubeversion.Selection) (flags string, _ error) {
	api, err := s.Resolve()
	flags = " --kubernetes-version=" + api.Minor().String()
	for _, gate := range s.FeatureGates {
		flags += " --feature-gates=" + quoteShell(gate)
	}
	for _, entry := range s.RuntimeConfig {
		flags += " --runtime-config=" + quoteShell(entry)
	}
	return flags, err
}

func quoteShell(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
