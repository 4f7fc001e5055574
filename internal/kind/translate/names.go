package translate

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/proa-project/proa/internal/config/nodespec"
	"github.com/proa-project/proa/internal/sys/lazyregexp"
)

const (
	// DefaultName is kind's default name of a cluster.
	DefaultName = "kind"
	// Prefix begins the names of contexts, and of proa's clusters.
	Prefix = "kind-"

	controlPlaneSuffix = "-control-plane"
)

var validInProa = lazyregexp.MustCompile(`^[-a-z0-9]{0,26}[a-z0-9]$`)

// ProaName returns proa's name for a kind cluster: kind-NAME, or an abbreviation if proa does not allow that.
func ProaName(name string) string {
	if validInProa.MatchString(name) {
		return Prefix + name
	}
	return fmt.Sprintf("%s%.18s-%.4x", Prefix, strings.ReplaceAll(name, ".", "-"), sha256.Sum256([]byte(name)))
}

// KindName returns kind's name for a cluster of proa, given the name of its first node, or "" if it is not a kind cluster.
func KindName(proaName, node string) string {
	if name, ok := strings.CutSuffix(node, controlPlaneSuffix); ok && ProaName(name) == proaName {
		return name
	}
	return ""
}

func checkName(name string) error {
	if nodespec.CheckName(name+controlPlaneSuffix) != nil {
		return fmt.Errorf("'%.80s' is not a valid cluster name, cluster names must match `^[a-z0-9.-]+$`, begin with a letter or digit, and have at most 49 characters", name)
	}
	return nil
}

// nodeName returns the name of the i-th node, where the control plane is the first.
func nodeName(cluster string, i int) string {
	switch i {
	case 0:
		return cluster + controlPlaneSuffix
	case 1:
		return cluster + "-worker"
	}
	return fmt.Sprint(cluster, "-worker", i)
}

var versionTag = lazyregexp.MustCompile(`(?:^|:)v?(1\.\d+)(?:[-._+][^/:]*)?$`)

// Minor returns the minor version, such as 1.35, in a Kubernetes version or in an image's tag; "" if there is none.
func Minor(image string) string {
	image, _, _ = strings.Cut(image, "@")
	if m := versionTag.FindStringSubmatch(image); m != nil {
		return m[1]
	}
	return ""
}
