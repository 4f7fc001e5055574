package settings

import (
	"strings"

	"github.com/proa-project/proa/internal/sys/advice"
)

// Change is the rule for changing a setting of an existing cluster. The zero value allows every change.
type Change struct {
	// Note describes the rule on the reference page.
	Note string
	// Allow returns an error if the setting cannot change. Values are canonical text, and "" is the default.
	Allow func(from, to string, running bool) error
}

// fixed is the rule of a setting that is chosen when the cluster is created. The format takes the old value, the new
// one, and args.
func fixed(format string, args ...any) Change {
	return Change{Note: "fixed at creation", Allow: func(from, to string, _ bool) error {
		if from == "" { // a node that has not finished joining
			return nil
		}
		return advice.Errorf(format, append([]any{from, to}, args...)...)
	}}
}

// whileStopped is the rule of a setting that cannot change while pods are running.
func whileStopped(reason string) Change {
	return Change{Note: "a change needs `proa down` first", Allow: func(_, _ string, running bool) error {
		if !running {
			return nil
		}
		return advice.Errorf("%s: run %s first", reason, advice.Run("down"))
	}}
}

// CheckChanges returns an error if an existing cluster cannot take the wanted settings.
func CheckChanges(current, wanted Values, running bool) error {
	for _, s := range All() {
		from, to := strings.Join(current[s.Name], ","), strings.Join(wanted[s.Name], ",")
		if s.Change.Allow == nil || to == "" && s.Storage != Saved {
			continue
		}
		if to == s.Reset {
			to = ""
		}
		if from == to {
			continue
		}
		if err := s.Change.Allow(from, to, running); err != nil {
			return err
		}
	}
	return nil
}
