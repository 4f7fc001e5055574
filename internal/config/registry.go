package config

import (
	"errors"
	"strconv"
	"strings"
)

// DefaultRegistryPort is the port of the default cluster's image registry.
const DefaultRegistryPort = 5000

// Registry is the value of --registry: true, false or a port.
type Registry struct {
	Enabled bool
	Port    int // 0 means the previous port, or any free port
}

// Set implements pflag.Value.
func (r *Registry) Set(text string) error {
	port, err := strconv.ParseUint(text, 10, 16)
	switch text = strings.ToLower(text); {
	case text == "true" || text == "false":
		*r = Registry{Enabled: text == "true"}
	case err != nil || port < 1024:
		return errors.New("want true, false, or a port from 1024 to 65535")
	default:
		*r = Registry{Enabled: true, Port: int(port)}
	}
	return nil
}

// String implements pflag.Value.
func (r *Registry) String() string {
	if r.Port != 0 {
		return strconv.Itoa(r.Port)
	}
	return strconv.FormatBool(r.Enabled)
}

// Type implements pflag.Value.
func (r *Registry) Type() string { return "port" }

// FirstPort returns the registry port to try first. The default follows the API port: 5000 for 6443, 5001 for 6444, and
// so on. Each cluster has its own API port, so this avoids taking the registry port of a stopped cluster.
func (r *Registry) FirstPort(apiPort int) int {
	switch offset := apiPort - DefaultAPIPort; {
	case r.Port != 0:
		return r.Port
	case 0 < offset && offset < 100:
		return DefaultRegistryPort + offset
	}
	return DefaultRegistryPort
}
