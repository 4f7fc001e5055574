package cri

import (
	"context"
	"time"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/sys/blocking"
)

// Done is called after every runtime call, with the operation name that the kubelet's metrics
// use for that call.
type Done func(operation string, took time.Duration, err error)

// Measure wraps the services so that the callback is invoked after each unary call.
func Measure(r Runtime, i Images, done Done) (Runtime, Images) {
	return &measuredRuntime{r, done}, &measuredImages{i, done}
}

// measure times a CRI call and reports its duration and error to the done callback.
func measure[Q, R any](ctx context.Context, done Done, operation string, call func(context.Context, Q) (R, error), req Q) (R, error) {
	defer blocking.On(ctx, "the container runtime ("+operation+")")()
	began := time.Now()
	resp, err := call(ctx, req)
	done(operation, time.Since(began), err)
	return resp, err
}

type measuredRuntime struct {
	Runtime
	done Done
}

func (m *measuredRuntime) Status(ctx context.Context, r *runtimeapi.StatusRequest) (*runtimeapi.StatusResponse, error) {
	return measure(ctx, m.done, "status", m.Runtime.Status, r)
}

func (m *measuredRuntime) RunPodSandbox(ctx context.Context, r *runtimeapi.RunPodSandboxRequest) (*runtimeapi.RunPodSandboxResponse, error) {
	return measure(ctx, m.done, "run_podsandbox", m.Runtime.RunPodSandbox, r)
}

func (m *measuredRuntime) StopPodSandbox(ctx context.Context, r *runtimeapi.StopPodSandboxRequest) (*runtimeapi.StopPodSandboxResponse, error) {
	return measure(ctx, m.done, "stop_podsandbox", m.Runtime.StopPodSandbox, r)
}

func (m *measuredRuntime) RemovePodSandbox(ctx context.Context, r *runtimeapi.RemovePodSandboxRequest) (*runtimeapi.RemovePodSandboxResponse, error) {
	return measure(ctx, m.done, "remove_podsandbox", m.Runtime.RemovePodSandbox, r)
}

func (m *measuredRuntime) PodSandboxStatus(ctx context.Context, r *runtimeapi.PodSandboxStatusRequest) (*runtimeapi.PodSandboxStatusResponse, error) {
	return measure(ctx, m.done, "podsandbox_status", m.Runtime.PodSandboxStatus, r)
}

func (m *measuredRuntime) ListPodSandbox(ctx context.Context, r *runtimeapi.ListPodSandboxRequest) (*runtimeapi.ListPodSandboxResponse, error) {
	return measure(ctx, m.done, "list_podsandbox", m.Runtime.ListPodSandbox, r)
}

func (m *measuredRuntime) CreateContainer(ctx context.Context, r *runtimeapi.CreateContainerRequest) (*runtimeapi.CreateContainerResponse, error) {
	return measure(ctx, m.done, "create_container", m.Runtime.CreateContainer, r)
}

func (m *measuredRuntime) StartContainer(ctx context.Context, r *runtimeapi.StartContainerRequest) (*runtimeapi.StartContainerResponse, error) {
	return measure(ctx, m.done, "start_container", m.Runtime.StartContainer, r)
}

func (m *measuredRuntime) StopContainer(ctx context.Context, r *runtimeapi.StopContainerRequest) (*runtimeapi.StopContainerResponse, error) {
	return measure(ctx, m.done, "stop_container", m.Runtime.StopContainer, r)
}

func (m *measuredRuntime) RemoveContainer(ctx context.Context, r *runtimeapi.RemoveContainerRequest) (*runtimeapi.RemoveContainerResponse, error) {
	return measure(ctx, m.done, "remove_container", m.Runtime.RemoveContainer, r)
}

func (m *measuredRuntime) ListContainers(ctx context.Context, r *runtimeapi.ListContainersRequest) (*runtimeapi.ListContainersResponse, error) {
	return measure(ctx, m.done, "list_containers", m.Runtime.ListContainers, r)
}

func (m *measuredRuntime) ContainerStatus(ctx context.Context, r *runtimeapi.ContainerStatusRequest) (*runtimeapi.ContainerStatusResponse, error) {
	return measure(ctx, m.done, "container_status", m.Runtime.ContainerStatus, r)
}

func (m *measuredRuntime) UpdateContainerResources(ctx context.Context, r *runtimeapi.UpdateContainerResourcesRequest) (*runtimeapi.UpdateContainerResourcesResponse, error) {
	return measure(ctx, m.done, "update_container", m.Runtime.UpdateContainerResources, r)
}

func (m *measuredRuntime) CheckpointContainer(
	ctx context.Context, r *runtimeapi.CheckpointContainerRequest,
) (*runtimeapi.CheckpointContainerResponse, error) {
	return measure(ctx, m.done, "checkpoint_container", m.Runtime.CheckpointContainer, r)
}

func (m *measuredRuntime) ExecSync(ctx context.Context, r *runtimeapi.ExecSyncRequest) (*runtimeapi.ExecSyncResponse, error) {
	return measure(ctx, m.done, "exec_sync", m.Runtime.ExecSync, r)
}

type measuredImages struct {
	Images
	done Done
}

func (m *measuredImages) ImageStatus(ctx context.Context, r *runtimeapi.ImageStatusRequest) (*runtimeapi.ImageStatusResponse, error) {
	return measure(ctx, m.done, "image_status", m.Images.ImageStatus, r)
}

func (m *measuredImages) PullImage(ctx context.Context, r *runtimeapi.PullImageRequest) (*runtimeapi.PullImageResponse, error) {
	return measure(ctx, m.done, "pull_image", m.Images.PullImage, r)
}

func (m *measuredImages) RemoveImage(ctx context.Context, r *runtimeapi.RemoveImageRequest) (*runtimeapi.RemoveImageResponse, error) {
	return measure(ctx, m.done, "remove_image", m.Images.RemoveImage, r)
}

func (m *measuredImages) ListImages(ctx context.Context, r *runtimeapi.ListImagesRequest) (*runtimeapi.ListImagesResponse, error) {
	return measure(ctx, m.done, "list_images", m.Images.ListImages, r)
}
