package apiserver

import (
	"slices"

	"github.com/proa-project/proa/internal/controlplane/apiserver/admissionregistration"
	"github.com/proa-project/proa/internal/controlplane/apiserver/apps"
	"github.com/proa-project/proa/internal/controlplane/apiserver/autoscaling"
	"github.com/proa-project/proa/internal/controlplane/apiserver/batch"
	"github.com/proa-project/proa/internal/controlplane/apiserver/certificates"
	"github.com/proa-project/proa/internal/controlplane/apiserver/coordination"
	"github.com/proa-project/proa/internal/controlplane/apiserver/core"
	"github.com/proa-project/proa/internal/controlplane/apiserver/discovery"
	"github.com/proa-project/proa/internal/controlplane/apiserver/events"
	"github.com/proa-project/proa/internal/controlplane/apiserver/flowcontrol"
	"github.com/proa-project/proa/internal/controlplane/apiserver/networking"
	"github.com/proa-project/proa/internal/controlplane/apiserver/nodeapi"
	"github.com/proa-project/proa/internal/controlplane/apiserver/policy"
	"github.com/proa-project/proa/internal/controlplane/apiserver/rbac"
	"github.com/proa-project/proa/internal/controlplane/apiserver/registration"
	"github.com/proa-project/proa/internal/controlplane/apiserver/resource"
	"github.com/proa-project/proa/internal/controlplane/apiserver/resourceapi"
	"github.com/proa-project/proa/internal/controlplane/apiserver/scheduling"
	"github.com/proa-project/proa/internal/controlplane/apiserver/storage"
	"github.com/proa-project/proa/internal/controlplane/apiserver/storagemigration"
)

// Resources returns every stored resource of the built-in API.
func Resources() []resource.Resource {
	return slices.Concat(
		core.Resources(),
		apps.Resources(),
		events.Resources(),
		autoscaling.Resources(),
		batch.Resources(),
		certificates.Resources(),
		networking.Resources(),
		policy.Resources(),
		rbac.Resources(),
		storage.Resources(),
		admissionregistration.Resources(),
		scheduling.Resources(),
		coordination.Resources(),
		nodeapi.Resources(),
		discovery.Resources(),
		resourceapi.Resources(),
		flowcontrol.Resources(),
		storagemigration.Resources(),
		registration.Resources(),
	)
}
