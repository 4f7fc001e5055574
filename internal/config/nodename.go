package config

import (
	"fmt"
	"os"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
)

// maxNodeName is the maximum length of a node name, which must also be a valid label value.
const maxNodeName = validation.LabelValueMaxLength

// CheckNodeName returns an error if name is neither empty nor valid for a node.
func CheckNodeName(name string) (err error) {
	if name != "" {
		_, err = nodeName(name)
	}
	return err
}

// nodeName validates and returns the requested name. If the name is empty, it is derived from the hostname.
func nodeName(wanted string) (string, error) {
	if wanted != "" {
		problems := validation.IsDNS1123Subdomain(wanted)
		if len(wanted) > maxNodeName {
			problems = append(problems, validation.MaxLenError(maxNodeName))
		}
		if len(problems) > 0 {
			return "", fmt.Errorf("--node-name %q: %s", wanted, strings.Join(problems, "; "))
		}
		return wanted, nil
	}
	host, err := os.Hostname()
	if err != nil {
		return "", fmt.Errorf("node name: %w", err)
	}
	name := nodeNameOf(host)
	if name == "" {
		return "", fmt.Errorf("the hostname %q is not a valid node name; set one with --node-name", host)
	}
	return name, nil
}

// nodeNameOf converts a hostname to a valid node name, such as My_Server to my-server. It returns "" if that is
// impossible.
func nodeNameOf(host string) string {
	valid := strings.Map(func(r rune) rune {
		if r == '.' || '0' <= r && r <= '9' || 'a' <= r && r <= 'z' {
			return r
		}
		return '-'
	}, strings.ToLower(strings.TrimSpace(host)))
	var parts []string
	for part := range strings.SplitSeq(valid, ".") {
		if part = strings.Trim(part, "-"); part != "" {
			parts = append(parts, part)
		}
	}
	name := strings.Join(parts, ".")
	return strings.TrimRight(name[:min(len(name), maxNodeName)], "-.")
}
