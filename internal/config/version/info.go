package version

import "runtime"

// Info is the output of `proa version`.
type Info struct {
	Version    string `json:"version"`
	Kubernetes string `json:"kubernetes"` // the Kubernetes API version that proa serves
	Go         string `json:"go"`
	Platform   string `json:"platform"`
}

// Current describes this binary.
func Current() Info {
	return Info{Proa, Kubernetes, runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH}
}

func (i Info) String() string { return i.Version + " (Kubernetes " + i.Kubernetes + ")" }
