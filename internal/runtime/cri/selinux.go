package cri

import (
	"context"
	"errors"
	"fmt"

	"github.com/opencontainers/selinux/go-selinux"
	"github.com/opencontainers/selinux/go-selinux/label"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/runtime/cri/spec"
	"github.com/proa-project/proa/internal/sys/beneath"
	"github.com/proa-project/proa/internal/sys/sepolicy"
)

// seLinuxLabels returns the labels for a new sandbox or container. They are empty if SELinux is disabled or has no
// container policy (package container-selinux).
//
// For a sandbox, pass "" as the first argument; the sandbox gets a unique MCS level. For a container, pass its sandbox's
// process label. Unset options are inherited from that label, so a pod's containers have the same level and can share
// volumes.
func seLinuxLabels(sandbox string, o *runtimeapi.SELinuxOption) (spec.SELinuxLabels, error) {
	if container, err := sepolicy.ContainerLabel(); container == "" {
		return spec.SELinuxLabels{}, err
	}
	if err := checkLabelOptions(o); err != nil {
		return spec.SELinuxLabels{}, err
	}
	var options []string
	if sandbox != "" {
		var err error
		if options, err = selinux.DupSecOpt(sandbox); err != nil {
			return spec.SELinuxLabels{}, fmt.Errorf("SELinux label %q: %w", sandbox, err)
		}
	}
	process, mount, err := label.InitLabels(append(options, labelOptions(o)...))
	if err != nil {
		return spec.SELinuxLabels{}, fmt.Errorf("SELinux options %v: %w", o, err)
	}
	return spec.SELinuxLabels{Process: process, Mount: mount}, nil
}

func checkLabelOptions(o *runtimeapi.SELinuxOption) error {
	if err := sepolicy.CheckFields(o.GetUser(), o.GetRole(), o.GetType(), o.GetLevel()); err != nil {
		return newError(codes.InvalidArgument, "%v", err)
	}
	return nil
}

// labelOptions converts CRI SELinux options to the format of label.InitLabels, in which later options override earlier
// ones.
func labelOptions(o *runtimeapi.SELinuxOption) []string {
	var options []string
	for _, part := range [][2]string{{"user", o.GetUser()}, {"role", o.GetRole()}, {"type", o.GetType()}, {"level", o.GetLevel()}} {
		if part[1] != "" {
			options = append(options, part[0]+":"+part[1])
		}
	}
	return options
}

// relabel recursively applies a pod's mount label to path. It does nothing on file systems without label support.
func relabel(path, mountLabel string) error {
	if mountLabel == "" {
		return nil
	}
	// Chcon rejects system directories such as /usr. Its recursive mode walks by path, so a running container could
	// redirect it to the host's files.
	err := selinux.Chcon(path, mountLabel, false)
	if err == nil {
		err = setXattrOnTree(path, "security.selinux", mountLabel)
	}
	if err != nil && !errors.Is(err, unix.ENOTSUP) {
		return fmt.Errorf("relabel %s as %s: %w", path, mountLabel, err)
	}
	return nil
}

func setXattrOnTree(root, name, value string) error {
	return beneath.Walk(context.Background(), root, func(file *beneath.Handle) error {
		if file.HasXattr(name, value) {
			return nil
		}
		return file.SetXattr(name, value)
	})
}
