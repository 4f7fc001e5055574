package node

import (
	"github.com/proa-project/proa/internal/node/cri"
	"github.com/proa-project/proa/internal/node/execute"
	"github.com/proa-project/proa/internal/node/loop"
)

// The interfaces of the agent's dependencies. Each is declared by the package that uses
// it; the aliases list them in one place.
type (
	// Runtime and Images are implemented by package cri: cri.InProcess and cri.Dial.
	Runtime = cri.Runtime
	Images  = cri.Images
	// Volumes is implemented by package volume.
	Volumes = execute.Volumes
	// Claims is implemented by package dra.
	Claims interface {
		execute.Claims
		loop.DeviceHealth
	}
	// DevicePlugins is implemented by package deviceplugin.
	DevicePlugins interface {
		execute.DevicePlugins
		loop.DevicePlugins
	}
	// Probes is implemented by package probe, through an adapter in package kubelet.
	Probes = loop.Probes
	// StaticPodSource and MirrorPods are implemented by package static.
	StaticPodSource = loop.StaticPodSource
	MirrorPods      = loop.MirrorPods
)
