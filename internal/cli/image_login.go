package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	imageref "github.com/distribution/reference"

	"github.com/proa-project/proa/internal/cluster/userconfig"
	"github.com/proa-project/proa/internal/kube/dockerconfig"
	"github.com/proa-project/proa/internal/kube/pullerror"
	"github.com/proa-project/proa/internal/runtime/images"
)

// dockerLogin returns the credentials that `docker login` has stored for an image's registry, or nil. It prints problems
// as warnings, because the image may be public.
func dockerLogin(ctx context.Context, warnings io.Writer, image string) *images.Auth {
	named, err := imageref.ParseNormalizedNamed(image)
	if err != nil {
		return nil // the pull will report the invalid name
	}
	user, _ := userconfig.CallingUser()
	for _, dir := range dockerConfigDirs(user) {
		file, err := dockerconfig.Read(filepath.Join(dir, "config.json"))
		var e dockerconfig.Entry
		if err == nil {
			e, err = file.Login(ctx, imageref.Domain(named), func(helper *exec.Cmd) { runAs(helper, user, dir) })
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			fmt.Fprintf(warnings, "Cannot read the credentials of docker login: %v\n", err)
		}
		if e != (dockerconfig.Entry{}) {
			return &images.Auth{Username: e.Username, Password: e.Password, IdentityToken: e.IdentityToken, RegistryToken: e.RegistryToken}
		}
	}
	return nil
}

// dockerConfigDirs returns $DOCKER_CONFIG if set, and otherwise ~/.docker of both the sudo caller and the current user.
func dockerConfigDirs(user userconfig.Account) (dirs []string) {
	if dir := os.Getenv("DOCKER_CONFIG"); dir != "" {
		return []string{dir}
	}
	if user.Home != "" {
		dirs = append(dirs, filepath.Join(user.Home, ".docker"))
	}
	if home, err := os.UserHomeDir(); err == nil && home != user.Home {
		dirs = append(dirs, filepath.Join(home, ".docker"))
	}
	return dirs
}

// runAs makes a credential helper run as the user who invoked sudo, because the helper needs that user's keyring. If
// dir is not that user's Docker config directory, the helper runs as root, but only if root owns config.json.
func runAs(helper *exec.Cmd, user userconfig.Account, dir string) {
	usersDir := dir == filepath.Join(user.Home, ".docker") || dir == os.Getenv("DOCKER_CONFIG")
	if os.Geteuid() != 0 {
		return
	}
	// The helper will run as root. Check who owns its configuration: after `su -m`, $HOME may be another user's.
	if user.Owner.UID == 0 || !usersDir {
		path := filepath.Join(dir, "config.json")
		if stat := new(syscall.Stat_t); syscall.Stat(path, stat) != nil || stat.Uid != 0 {
			helper.Err = fmt.Errorf("refusing to run the credential helper as root, because root does not own %s", path)
		}
		return
	}
	dropTo(helper, user)
}

// dropTo makes a command run as the user who invoked sudo, in that user's session.
func dropTo(cmd *exec.Cmd, user userconfig.Account) {
	runtimeDir := fmt.Sprintf("/run/user/%d", user.Owner.UID)
	cmd.Dir = "/"
	cmd.Env = append(os.Environ(), "HOME="+user.Home, "XDG_RUNTIME_DIR="+runtimeDir, "DBUS_SESSION_BUS_ADDRESS=unix:path="+runtimeDir+"/bus")
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(user.Owner.UID), Gid: uint32(user.Owner.GID)}}
}

// pullWithLogin pulls an image with the `docker login` credentials, if any. If the registry rejects them, it retries
// without them, so that public images and the credentials in registries.yaml still work after a login expires.
func pullWithLogin(ctx context.Context, m images.Manager, image string, opts images.PullOptions, login *images.Auth) (images.Image, error) {
	if login == nil {
		return m.Pull(ctx, image, opts)
	}
	withLogin := opts
	withLogin.Auth = login
	img, err := m.Pull(ctx, image, withLogin)
	if errors.Is(err, images.ErrUnauthorized) {
		if img, err := m.Pull(ctx, image, opts); !errors.Is(err, images.ErrUnauthorized) {
			return img, err
		}
	}
	return img, err
}

// withRemedy adds a suggested fix to a pull error.
func withRemedy(err error) error {
	f := images.FailureOf(err)
	remedy := f.Remedy()
	switch f.Class {
	case pullerror.Denied:
		remedy = "check the name; for a private image, run `docker login` or pass --creds"
	case pullerror.RateLimited:
		remedy = "wait, run `docker login` to raise the limit, or configure a mirror in registries.yaml"
	case pullerror.WrongPlatform:
		remedy = "use a multi-platform tag, or select one of its platforms with --platform"
	}
	if remedy == "" {
		return err
	}
	return fmt.Errorf("%w\n  → %s", err, remedy)
}
