package config

import (
	"strconv"
)

// Network holds the node's network settings. They are saved, so that a start without flags does not reset them.
type Network struct {
	PodMTU            int  `json:"podMTU,omitempty"` // 0 means derived from the host's MTU
	RequireEncryption bool `json:"requireEncryption,omitempty"`
}

// with returns the settings with the flags applied.
func (n Network) with(flags NetworkFlags) Network {
	if flags.PodMTU != "" {
		n.PodMTU, _ = strconv.Atoi(flags.PodMTU) // 0 for "auto"
	}
	if flags.Encryption != "" {
		n.RequireEncryption = flags.Encryption == "required"
	}
	return n
}

// flags returns the settings that differ from the defaults.
func (n Network) flags() (flags NetworkFlags) {
	if n.PodMTU != 0 {
		flags.PodMTU = strconv.Itoa(n.PodMTU)
	}
	if n.RequireEncryption {
		flags.Encryption = "required"
	}
	return flags
}
