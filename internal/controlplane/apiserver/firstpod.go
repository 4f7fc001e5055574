package apiserver

import (
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// prepareFirstPod warms up the unstructured converter's field cache by converting a typical pod. The cache is
// copy-on-write and slow to fill: without the warm-up, the first pod patch takes 25 ms longer.
func prepareFirstPod() {
	if fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(usualPod()); err == nil {
		_ = runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &v1.Pod{})
	}
}

// usualPod returns a pod with the fields that most pods have once they run.
func usualPod() *v1.Pod {
	return &v1.Pod{
		Spec: v1.PodSpec{
			Volumes: []v1.Volume{{VolumeSource: v1.VolumeSource{Projected: &v1.ProjectedVolumeSource{Sources: []v1.VolumeProjection{
				{ServiceAccountToken: &v1.ServiceAccountTokenProjection{}},
				{ConfigMap: &v1.ConfigMapProjection{Items: []v1.KeyToPath{{}}}},
				{DownwardAPI: &v1.DownwardAPIProjection{Items: []v1.DownwardAPIVolumeFile{{FieldRef: &v1.ObjectFieldSelector{}}}}},
			}}}}},
			Containers: []v1.Container{{
				Ports: []v1.ContainerPort{{}}, Env: []v1.EnvVar{{}}, VolumeMounts: []v1.VolumeMount{{}},
				ReadinessProbe:  &v1.Probe{ProbeHandler: v1.ProbeHandler{HTTPGet: &v1.HTTPGetAction{}}},
				SecurityContext: &v1.SecurityContext{Capabilities: &v1.Capabilities{}, SeccompProfile: &v1.SeccompProfile{}},
			}},
			SecurityContext: &v1.PodSecurityContext{SeccompProfile: &v1.SeccompProfile{}},
			Tolerations:     []v1.Toleration{{}},
		},
		Status: v1.PodStatus{
			Conditions: []v1.PodCondition{{}}, HostIPs: []v1.HostIP{{}}, PodIPs: []v1.PodIP{{}},
			ContainerStatuses: []v1.ContainerStatus{{
				State:        v1.ContainerState{Waiting: &v1.ContainerStateWaiting{}, Running: &v1.ContainerStateRunning{}, Terminated: &v1.ContainerStateTerminated{}},
				Resources:    &v1.ResourceRequirements{},
				VolumeMounts: []v1.VolumeMountStatus{{}},
				User:         &v1.ContainerUser{Linux: &v1.LinuxContainerUser{}},
			}},
		},
	}
}
