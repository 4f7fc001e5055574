package cli

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/proa-project/proa/internal/config/httpproxy"
	"github.com/proa-project/proa/internal/config/settings"
)

const (
	httpProxyFlag = "http-proxy"
	noProxyFlag   = "no-proxy"
)

// exportProxy sets the proxy environment variables from the settings, which exist because sudo drops the variables.
// The URL is not validated during flag parsing, because pflag's errors quote the value, which may contain a password.
func exportProxy(given settings.Values) error {
	if proxy, ok := given[httpProxyFlag]; ok {
		if err := setProxyVariables(strings.Join(proxy, "")); err != nil {
			return fmt.Errorf("--%s: %w", httpProxyFlag, err)
		}
	}
	if exempt, ok := given[noProxyFlag]; ok {
		return setVariables(strings.Join(exempt, ""), "NO_PROXY")
	}
	return nil
}

func setProxyVariables(value string) error {
	if value == "none" || value == "" {
		return setVariables("", "HTTP_PROXY", "HTTPS_PROXY")
	}
	u, err := httpproxy.Parse(value)
	if err != nil {
		return err
	}
	if _, hasPassword := u.User.Password(); hasPassword {
		return errors.New("every user can read a command's arguments: pass a URL with a password in HTTPS_PROXY (sudo --preserve-env=HTTPS_PROXY), or put it into proxy.yaml in the data directory")
	}
	return setVariables(value, "HTTP_PROXY", "HTTPS_PROXY")
}

// setVariables sets environment variables, in upper and lower case.
func setVariables(value string, names ...string) error {
	var errs []error
	for _, name := range names {
		errs = append(errs, os.Setenv(name, value), os.Setenv(strings.ToLower(name), value))
	}
	return errors.Join(errs...)
}
