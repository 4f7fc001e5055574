package dockerconfig

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"time"
)

const (
	// hubKey is the name under which Docker stores the credentials for Docker Hub.
	hubKey = "https://index.docker.io/v1/"

	// helperTimeout limits the run time of a credential helper. It is long enough for the user to unlock a keyring.
	helperTimeout = time.Minute
)

// Login returns the credentials that the docker command would use for a registry host, or the zero Entry. If a
// credential helper is configured, Login runs it; the prepare callback can adjust the command first.
func (f File) Login(ctx context.Context, host string, prepare func(*exec.Cmd)) (Entry, error) {
	var err error
	if helper := cmp.Or(forHost(f.CredHelpers, host), f.CredsStore); helper != "" {
		var e Entry
		if e, err = runHelper(ctx, helper, host, prepare); e != (Entry{}) {
			return e, nil
		}
	}
	return forHost(f.Auths, host).Decoded(), err
}

func forHost[T any](byKey map[string]T, host string) T {
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		if Normalize(key) == host {
			return byKey[key]
		}
	}
	var none T
	return none
}

// runHelper implements the "get" command of github.com/docker/docker-credential-helpers.
func runHelper(ctx context.Context, helper, host string, prepare func(*exec.Cmd)) (Entry, error) {
	name := "docker-credential-" + helper
	if strings.Contains(helper, "/") {
		return Entry{}, fmt.Errorf("%s: invalid name of a credential helper", name)
	}
	if host == "docker.io" {
		host = hubKey
	}
	ctx, cancel := context.WithTimeout(ctx, helperTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, "get")
	cmd.Stdin, cmd.WaitDelay = strings.NewReader(host), time.Second
	prepare(cmd)
	out, err := cmd.Output()
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) { // ErrWaitDelay is harmless: the helper left a background agent running
		if strings.Contains(string(out), "credentials not found") {
			return Entry{}, nil
		}
		return Entry{}, fmt.Errorf("%s: %w", name, err)
	}
	var response struct{ Username, Secret string }
	switch {
	case json.Unmarshal(out, &response) != nil:
		return Entry{}, fmt.Errorf("%s: the credential helper returned invalid JSON", name)
	case response.Username == "<token>":
		return Entry{IdentityToken: response.Secret}, nil
	}
	return Entry{Username: response.Username, Password: response.Secret}, nil
}
