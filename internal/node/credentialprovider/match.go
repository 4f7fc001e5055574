package credentialprovider

import (
	"path"
	"strings"
)

// Matches reports whether pattern, which is host[:port][/path], covers the repository of an image: the path is a prefix
// of the repository's, and "*" in the host matches within one DNS label.
func Matches(pattern, repository string) bool {
	wantHost, wantPath, _ := strings.Cut(pattern, "/")
	host, rest, _ := strings.Cut(repository, "/")
	want, have := strings.Split(wantHost, "."), strings.Split(host, ".")
	if len(want) != len(have) {
		return false
	}
	for i := range want {
		if ok, err := path.Match(want[i], have[i]); err != nil || !ok {
			return false
		}
	}
	return wantPath == "" || rest == wantPath || strings.HasPrefix(rest, wantPath+"/")
}
