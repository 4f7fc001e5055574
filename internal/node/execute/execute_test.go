package execute

import (
	"context"
	"encoding/base64"
	"log/slog"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	v1 "k8s.io/api/core/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/utils/clock"

	"github.com/proa-project/proa/internal/node/cri"
	"github.com/proa-project/proa/internal/node/podlife"
)

func TestWithTag(t *testing.T) {
	for image, want := range map[string]string{
		"busybox": "busybox:latest", "busybox:1": "busybox:1", "r.example:5000/a/b": "r.example:5000/a/b:latest",
		"busybox@sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855": "busybox@sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855",
	} {
		if got, err := withTag(image); err != nil || got != want {
			t.Errorf("%s: got %q %v, want %q", image, got, err, want)
		}
	}
	for _, bad := range []string{"Upper/Case", "a b", "", "http://x/y"} {
		if got, err := withTag(bad); err == nil {
			t.Errorf("%q became %q", bad, got)
		}
	}
}

func TestCredentials(t *testing.T) {
	secret := &v1.Secret{Type: v1.SecretTypeDockerConfigJson, Data: map[string][]byte{v1.DockerConfigJsonKey: []byte(`{"auths":{
		"https://index.docker.io/v1/": {"username":"hub","password":"p"},
		"registry.example": {"auth":"` + base64.StdEncoding.EncodeToString([]byte("all:pa:ss")) + `"},
		"registry.example/team": {"username":"team"},
		"*.wild.example": {"username":"wild"}}}`)}}
	all := parseSecret(secret)
	for image, want := range map[string][]string{
		"busybox":                       {"hub"},
		"docker.io/library/busybox:1":   {"hub"},
		"registry.example/team/app":     {"team", "all"},
		"registry.example/teammate/app": {"all"},
		"a.wild.example/x":              {"wild"},
		"a.b.wild.example/x":            nil,
		"other.example/x":               nil,
	} {
		var got []string
		for _, a := range matchingCredentials(all, image) {
			got = append(got, a.auth.Username)
		}
		if len(got) != len(want) {
			t.Errorf("%s: got %v, want %v", image, got, want)
			continue
		}
		for i := range want {
			if got[i] != want[i] {
				t.Errorf("%s: got %v, want %v", image, got, want)
			}
		}
	}
	if a := matchingCredentials(all, "registry.example/x"); len(a) != 1 || a[0].auth.Password != "pa:ss" {
		t.Errorf("password from auth: %v", a)
	}
	if got := parseSecret(&v1.Secret{Type: v1.SecretTypeDockerConfigJson, Data: map[string][]byte{v1.DockerConfigJsonKey: []byte("{")}}); got != nil {
		t.Errorf("broken secret: %v", got)
	}
}

// passwordRegistry is a registry without images that accepts one password.
type passwordRegistry struct {
	cri.Images
	password string
}

func (r passwordRegistry) PullImage(_ context.Context, request *runtimeapi.PullImageRequest) (*runtimeapi.PullImageResponse, error) {
	if request.GetAuth().GetPassword() != r.password {
		return nil, status.Error(codes.PermissionDenied, "access denied")
	}
	return nil, status.Error(codes.NotFound, "not found")
}

// TestPullReportsErrorFromValidCredentials checks that an unknown tag is reported as NotFound if any pull secret is valid.
func TestPullReportsErrorFromValidCredentials(t *testing.T) {
	right, wrong := credential{auth: &runtimeapi.AuthConfig{Password: "right"}}, credential{auth: &runtimeapi.AuthConfig{Password: "wrong"}}
	e := New(Config{Images: passwordRegistry{password: "right"}})
	for _, c := range []struct {
		credentials []credential
		want        codes.Code
	}{
		{[]credential{right, wrong}, codes.NotFound},
		{[]credential{wrong, right}, codes.NotFound},
		{[]credential{wrong}, codes.PermissionDenied},
		{nil, codes.PermissionDenied},
	} {
		_, _, err := e.pullWithAny(t.Context(), &runtimeapi.PullImageRequest{}, c.credentials)
		if got := status.Code(err); got != c.want {
			t.Errorf("with %d credentials: %v, want %v", len(c.credentials), err, c.want)
		}
	}
}

// brokenRuntime can't start containers. The pod's end is noticed before it responds.
type brokenRuntime struct {
	cri.Runtime
	noticed context.CancelFunc
}

func (r brokenRuntime) StartContainer(context.Context, *runtimeapi.StartContainerRequest) (*runtimeapi.StartContainerResponse, error) {
	r.noticed()
	return nil, status.Error(codes.Unknown, "no such command")
}

// TestFailedStartIsNotReportedAsCancelled checks that a start's error gets its event although the action was cancelled meanwhile.
func TestFailedStartIsNotReportedAsCancelled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	e := New(Config{Runtime: brokenRuntime{noticed: cancel}, Clock: clock.RealClock{}, Log: slog.New(slog.DiscardHandler)})
	request := Request{Pod: &v1.Pod{}, Action: podlife.Action{Kind: podlife.StartContainer, ContainerID: "c"}}
	if out := e.Do(ctx, request); !out.Failed || out.Reason != "RunContainerError" || out.Message != "no such command" {
		t.Errorf("%+v", out)
	}
	if out := e.Do(ctx, request); !out.Failed || out.Reason != podlife.Cancelled {
		t.Errorf("cancelled before the start: %+v", out)
	}
}
