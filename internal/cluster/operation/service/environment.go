package service

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/memory"
)

// forwardedVariables are the environment variables that are copied from the calling shell to the service. The other
// proxy variables are saved in proxy.yaml.
var forwardedVariables = []string{
	"ALL_PROXY", "all_proxy", "SSL_CERT_FILE", "SSL_CERT_DIR", "PROA_DEBUG", "PROA_IMAGE_CACHE", memory.LimitEnv, "GOMEMLIMIT",
}

// assignment matches a variable in an environment file, and captures its name. A quoted value may span lines.
var assignment = regexp.MustCompile(`(?m)^(\w+)=(?:"(?s:[^"\\]|\\.)*")?.*\n?`)

// writeEnvironment updates the service's environment file with this process's forwardedVariables, and sets or removes
// the join token. Other variables keep their values. Only the owner can read the file, because proxy URLs may contain
// credentials.
func (s Unit) writeEnvironment(token string) error {
	path := s.layout.ServiceEnvironment()
	old, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read the unit's environment: %w", err)
	}

	var lines []string
	replaced := map[string]bool{config.TokenEnv: true} // in upper case, because all_proxy and ALL_PROXY are one setting
	for _, name := range forwardedVariables {
		if value := os.Getenv(name); value != "" {
			lines = append(lines, name+"="+quoteVariable(value)+"\n")
			replaced[strings.ToUpper(name)] = true
		}
	}
	if token != "" {
		lines = append(lines, config.TokenEnv+"="+quoteVariable(token)+"\n")
	}
	if len(lines) == 0 && !bytes.Contains(old, []byte(config.TokenEnv+"=")) {
		return nil
	}

	var kept []string
	for _, match := range assignment.FindAllStringSubmatch(string(old), -1) {
		if !replaced[strings.ToUpper(match[1])] {
			kept = append(kept, strings.TrimSuffix(match[0], "\n")+"\n")
		}
	}
	return atomicfile.Write(path, []byte(strings.Join(append(kept, lines...), "")), 0o600)
}

// quoteVariable quotes a value for systemd's EnvironmentFile=.
func quoteVariable(value string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "`", "\\`", "$", `\$`).Replace(value) + `"`
}
