package rollout

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// value is the value of one setting. The zero value is the setting's default.
type value struct {
	Text []string `json:"text,omitempty"`
	File []byte   `json:"file"` // the contents, if the setting names a file
	// ByDefault is set for a file that was found at its default path, without a flag.
	ByDefault bool `json:"byDefault,omitempty"`
}

// digest identifies the value, wherever its file was found. It is "" for the default.
func (v value) digest() string {
	if len(v.Text) == 0 && v.File == nil {
		return ""
	}
	data, _ := json.Marshal(value{Text: v.Text, File: v.File}) // it has only strings and bytes
	return fmt.Sprintf("%x", sha256.Sum256(data))[:32]
}

// set maps the names of settings to their values.
type set map[string]value

// with returns a copy of s with the changes applied, and without defaults.
func (s set) with(changes set) set {
	both := set{}
	maps.Copy(both, s)
	maps.Copy(both, changes)
	maps.DeleteFunc(both, func(_ string, v value) bool { return v.digest() == "" })
	return both
}

func (s set) digests() digests {
	d := digests{}
	for name, v := range s.with(nil) {
		d[name] = v.digest()
	}
	return d
}

// digests maps the names of settings to the digests of their values.
type digests map[string]string

// differences returns the sorted names of the settings that have other values in s.
func (d digests) differences(s set) (names []string) {
	other := s.digests()
	all := slices.AppendSeq(slices.Collect(maps.Keys(d)), maps.Keys(other))
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(name string) bool { return d[name] == other[name] })
}

func (d digests) match(s set) bool { return len(d.differences(s)) == 0 }

// with returns a copy of d with one digest replaced.
func (d digests) with(name, digest string) digests {
	next := digests{}
	maps.Copy(next, d)
	next[name] = digest
	return next
}
