package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// resp is what a server returned.
type resp struct {
	Code     int
	Warnings []string
	Body     any // decoded JSON, or text
}

// difference is a value on which the servers disagree. Official or Own is nil if that response lacks it.
type difference struct {
	Path          string
	Official, Own any
}

// differences returns the values in which two responses differ.
func differences(official, own resp) []difference {
	if official.Code != own.Code {
		return []difference{{"code", official.Code, own.Code}, {"message", message(official), message(own)}}
	}
	if !slices.Equal(official.Warnings, own.Warnings) {
		return []difference{{"warnings", official.Warnings, own.Warnings}}
	}
	return diff("", comparable(official.Body), comparable(own.Body))
}

// message returns the text of an error.
func message(a resp) any {
	if body, ok := a.Body.(map[string]any); ok {
		return body["message"]
	}
	return a.Body
}

// varying holds the fields that differ between objects, and the user's extra info, because the two servers use
// different authentication methods.
var varying = map[string]bool{"uid": true, "creationTimestamp": true, "resourceVersion": true, "time": true, "nodePort": true, "extra": true}

var (
	// A time, a UID, or an address that a server chose.
	varyingText  = regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|10\.198(\.\d+){2}`)
	printedValue = regexp.MustCompile(`(Invalid|Duplicate|Unsupported) value: `)
	printedDiff  = regexp.MustCompile(`(?s)\n.*`)
)

// comparable returns a decoded JSON value without the parts that always differ.
func comparable(value any) any {
	switch v := value.(type) {
	case map[string]any:
		kept := map[string]any{}
		for name, field := range v {
			if !varying[name] {
				kept[name] = comparable(field)
			}
		}
		return kept
	case []any:
		kept := make([]any, len(v))
		for i := range v {
			kept[i] = comparable(v[i])
		}
		return kept
	case string:
		v = varyingText.ReplaceAllString(v, "…")
		return printedDiff.ReplaceAllString(withoutObjects(v), "")
	}
	return value
}

// withoutObjects removes the objects and lists that a message prints as JSON: the official server prints its internal
// types, whose fields have other names.
func withoutObjects(message string) string {
	var b strings.Builder
	for {
		at := printedValue.FindStringIndex(message)
		if at == nil {
			return b.String() + message
		}
		b.WriteString(message[:at[1]])
		message = message[at[1]:]
		var value any
		decoder := json.NewDecoder(strings.NewReader(message))
		if strings.IndexAny(message, "{[n") != 0 || decoder.Decode(&value) != nil {
			continue
		}
		b.WriteString("…")
		message = message[decoder.InputOffset():]
	}
}

func diff(path string, a, b any) (all []difference) {
	switch x := a.(type) {
	case map[string]any:
		y, ok := b.(map[string]any)
		if !ok {
			break
		}
		names := maps.Clone(x)
		maps.Copy(names, y)
		for _, name := range slices.Sorted(maps.Keys(names)) {
			all = append(all, diff(path+"."+name, x[name], y[name])...)
		}
		return all
	case []any:
		y, ok := b.([]any)
		if !ok || len(x) != len(y) {
			break
		}
		for i := range x {
			all = append(all, diff(fmt.Sprintf("%s[%d]", path, i), x[i], y[i])...)
		}
		return all
	}
	if reflect.DeepEqual(a, b) {
		return nil
	}
	return []difference{{path, a, b}}
}
