package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/proa-project/proa/internal/kube/pullerror"
	"github.com/proa-project/proa/internal/runtime/images"
)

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
