package adapter

import (
	"context"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/proa-project/proa/internal/controlplane/apiserver/core"
	"github.com/proa-project/proa/internal/node/static"
)

// StaticPodRules returns the API server's defaults and validation for pods, which apply to static
// pods too.
func StaticPodRules() static.Rules {
	pods := core.Pods()
	return static.Rules{
		Default:  func(pod *v1.Pod) { pods.Default(pod) },
		Validate: func(pod *v1.Pod) field.ErrorList { return pods.Check(context.Background(), pod) },
	}
}
