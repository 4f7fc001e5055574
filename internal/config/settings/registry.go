package settings

import (
	"errors"
	"strconv"
	"strings"
)

// DefaultAPIPort is the port that Kubernetes API servers usually have.
const DefaultAPIPort = 6443

// DefaultRegistryPort is the port of the default cluster's image registry.
const DefaultRegistryPort = 5000

// Registry is the value of --registry: true, false or a port.
type Registry struct {
	Enabled bool
	Port    int // 0 means the previous port, or any free port
}

var registry = typeOf[Registry]{
	syntax: syntax{name: "port", isSwitch: true, schema: `{"type": ["boolean", "integer"], "minimum": 1024, "maximum": 65535}`},
	parse:  parseRegistry,
}

func parseRegistry(text string) (Registry, error) {
	port, err := strconv.ParseUint(text, 10, 16)
	switch text = strings.ToLower(text); {
	case text == "true" || text == "false":
		return Registry{Enabled: text == "true"}, nil
	case err != nil || port < 1024:
		return Registry{}, errors.New("want true, false, or a port from 1024 to 65535")
	}
	return Registry{Enabled: true, Port: int(port)}, nil
}

func (r Registry) String() string {
	if r.Port != 0 {
		return strconv.Itoa(r.Port)
	}
	return strconv.FormatBool(r.Enabled)
}

// FirstPort returns the registry port to try first. The default follows the API port: 5000 for 6443, 5001 for 6444, and
// so on. Each cluster has its own API port, so this avoids taking the registry port of a stopped cluster.
func (r Registry) FirstPort(apiPort int) int {
	switch offset := apiPort - DefaultAPIPort; {
	case r.Port != 0:
		return r.Port
	case 0 < offset && offset < 100:
		return DefaultRegistryPort + offset
	}
	return DefaultRegistryPort
}
