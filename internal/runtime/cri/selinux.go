package cri

import (
	"errors"
	"fmt"
	"regexp"

	"github.com/opencontainers/selinux/go-selinux"
	"github.com/opencontainers/selinux/go-selinux/label"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/runtime/cri/spec"
	"github.com/proa-project/proa/internal/sys/sepolicy"
)

// seLinuxLabels returns the labels of a new sandbox, or of a container in the sandbox whose process label is given.
// Unset options are inherited from the sandbox, so that the containers of a pod have one MCS level and may share
// volumes; a new sandbox gets a level that no other one has. The labels are empty where SELinux is off and where its
// policy knows no containers (package container-selinux).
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

var (
	labelName  = regexp.MustCompile(`^[\w.-]*$`)
	labelLevel = regexp.MustCompile(`^(s\d+(:c\d+([.,]c\d+)*)?(-s\d+(:c\d+([.,]c\d+)*)?)?)?$`)
)

// checkLabelOptions rejects what is not a part of an SELinux context. The API does not validate these fields, and the
// label becomes a quoted mount option, which an embedded quote would terminate.
func checkLabelOptions(o *runtimeapi.SELinuxOption) error {
	if !labelName.MatchString(o.GetUser()+o.GetRole()+o.GetType()) || !labelLevel.MatchString(o.GetLevel()) {
		return newError(codes.InvalidArgument, "invalid SELinux options: user %q, role %q, type %q, level %q", o.GetUser(), o.GetRole(), o.GetType(), o.GetLevel())
	}
	return nil
}

// labelOptions turns the CRI's options into those of label.InitLabels, which lets later ones win.
func labelOptions(o *runtimeapi.SELinuxOption) []string {
	var options []string
	for _, part := range [][2]string{{"user", o.GetUser()}, {"role", o.GetRole()}, {"type", o.GetType()}, {"level", o.GetLevel()}} {
		if part[1] != "" {
			options = append(options, part[0]+":"+part[1])
		}
	}
	return options
}

// relabel gives a file, or a directory and all below it, the mount label of a pod. File systems without labels are left
// as they are.
func relabel(path, mountLabel string) error {
	if mountLabel == "" {
		return nil
	}
	if err := label.Relabel(path, mountLabel, false); err != nil && !errors.Is(err, unix.ENOTSUP) {
		return fmt.Errorf("relabel %s as %s: %w", path, mountLabel, err)
	}
	return nil
}
