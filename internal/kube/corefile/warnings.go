package corefile

import (
	"fmt"
	"slices"
	"strings"
)

// maxListed keeps a warning within the size that the API server passes on.
const maxListed = 20

// Warnings returns what the author of a valid Corefile must be told.
func Warnings(blocks []*Block) (warnings []string) {
	if !slices.ContainsFunc(blocks, func(b *Block) bool { return b.Kubernetes != nil }) {
		warnings = append(warnings, "the Corefile has no kubernetes plugin, so the names of Services will not resolve")
	}
	var unused []string
	for _, b := range blocks {
		unused = append(unused, b.Unused...)
	}
	if len(unused) > maxListed {
		unused = append(unused[:maxListed], fmt.Sprint("and ", len(unused)-maxListed, " more"))
	}
	if len(unused) > 0 {
		warnings = append(warnings, "the built-in DNS server applies the Corefile without a restart, except for: "+strings.Join(unused, "; "))
	}
	return warnings
}
