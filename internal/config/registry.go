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

// FirstPort returns the port to try first. By default, its offset from DefaultRegistryPort equals the API port's offset
// from DefaultAPIPort. API ports are unique per cluster, so this avoids the registry ports of stopped clusters.
func (r *Registry) FirstPort(apiPort int) int {
	switch offset := apiPort - DefaultAPIPort; {
	case r.Port != 0:
		return r.Port
	case 0 < offset && offset < 100:
		return DefaultRegistryPort + offset
	}
	return DefaultRegistryPort
}
