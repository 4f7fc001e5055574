package node

import (
	"github.com/proa-project/proa/internal/node/cgroup"
	"github.com/proa-project/proa/internal/node/static"
	"github.com/proa-project/proa/internal/node/volume"
)

// The implementations match the agent's interfaces.
var (
	_ Volumes         = (*volume.Manager)(nil)
	_ StaticPodSource = (*static.Source)(nil)
	_ MirrorPods      = (*static.MirrorPods)(nil)
	_ Cgroups         = (*cgroup.Tree)(nil)
)
