package config

import (
	"fmt"
	"strconv"
)

// Network holds the node's network settings. They are saved, so that a start without flags does not reset them.
type Network struct {
	PodMTU            int  `json:"podMTU,omitempty"` // 0 means derived from the host's MTU
	RequireEncryption bool `json:"requireEncryption,omitempty"`
}

// NetworkFlags holds the flags that override the Network settings. An empty value keeps the saved setting.
type NetworkFlags struct {
	PodMTU     string // a number, or "auto"
	Encryption string // "required" or "auto"
}

// with returns the settings with the flags applied. It only accepts an MTU that works for both IPv4 and IPv6, because a
// joining node does not know the cluster's IP families yet.
func (n Network) with(flags NetworkFlags) (Network, error) {
	const auto, minMTU, maxMTU = "auto", 1280, 65535
	switch mtu, err := strconv.Atoi(flags.PodMTU); {
	case flags.PodMTU == "":
	case flags.PodMTU == auto:
		n.PodMTU = 0
	case err != nil || mtu < minMTU || mtu > maxMTU:
		return n, fmt.Errorf("--pod-mtu %s: must be %q or a number between %d and %d", flags.PodMTU, auto, minMTU, maxMTU)
	default:
		n.PodMTU = mtu
	}
	switch flags.Encryption {
	case "":
	case auto, "required":
		n.RequireEncryption = flags.Encryption != auto
	default:
		return n, fmt.Errorf(`--pod-encryption %s: must be "required" or %q`, flags.Encryption, auto)
	}
	return n, nil
}
