package cli

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/proa-project/proa/internal/config/httpproxy"
)

const (
	httpProxyFlag = "http-proxy"
	noProxyFlag   = "no-proxy"
)

// proxyFlags adds the HTTP proxy flags to a command that starts a background server. They are an alternative to
// HTTPS_PROXY and related variables, which sudo drops. Like those variables, the flags are saved in proxy.yaml.
func proxyFlags(f *pflag.FlagSet) {
	f.String(httpProxyFlag, "", `URL of the proxy for HTTP and HTTPS, or "none" (default: $HTTPS_PROXY and $HTTP_PROXY, or the previous value)`)
	f.String(noProxyFlag, "", "hosts, domains and CIDRs that bypass the proxy, separated by commas (default: $NO_PROXY, or the previous value)")
}

// exportProxyFlags sets the proxy environment variables from the flags. This is not done during flag parsing, because
// pflag's errors quote the value, which may contain a password.
func exportProxyFlags(f *pflag.FlagSet) error {
	if proxy := f.Lookup(httpProxyFlag); proxy.Changed {
		if err := setProxyVariables(proxy.Value.String()); err != nil {
			return fmt.Errorf("--%s: %w", httpProxyFlag, err)
		}
	}
	if exempt := f.Lookup(noProxyFlag); exempt.Changed {
		return setVariables(exempt.Value.String(), "NO_PROXY")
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
