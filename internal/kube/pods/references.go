package pods

import (
	"slices"

	v1 "k8s.io/api/core/v1"
)

// ReferencedResource returns the resource type of an API object that the pod refers to, or "" if there is none. A
// static pod must have no such references, because it has to run without an API server. A mirror pod must have none
// either, because they would grant the node read access to those objects.
func ReferencedResource(p *v1.Pod) string {
	switch {
	case p.Spec.ServiceAccountName != "":
		return "serviceaccounts"
	case len(SecretNames(p)) > 0:
		return "secrets"
	case len(ConfigMapNames(p)) > 0:
		return "configmaps"
	case len(p.Spec.ResourceClaims) > 0:
		return "resourceclaims"
	}
	for i := range p.Spec.Volumes {
		if resource := resourceOfVolume(&p.Spec.Volumes[i]); resource != "" {
			return resource
		}
	}
	return ""
}

// resourceOfVolume returns the API resource that a volume refers to, such as "persistentvolumeclaims", or "" if there
// is none. It ignores ConfigMaps and Secrets.
func resourceOfVolume(v *v1.Volume) string {
	switch {
	case v.CSI != nil:
		return "csidrivers (via CSI volumes)"
	case v.Glusterfs != nil:
		return "endpoints (via glusterFS volumes)"
	case v.PersistentVolumeClaim != nil:
		return "persistentvolumeclaims"
	case v.Ephemeral != nil:
		return "persistentvolumeclaims (via ephemeral volumes)"
	case v.Projected == nil:
		return ""
	}
	for _, source := range v.Projected.Sources {
		switch {
		case source.ServiceAccountToken != nil:
			return "serviceaccounts (via projected volumes)"
		case source.ClusterTrustBundle != nil:
			return "clustertrustbundles"
		case source.PodCertificate != nil:
			return "podcertificates"
		}
	}
	return ""
}

// SecretNames returns the names of the Secrets that the pod refers to.
func SecretNames(p *v1.Pod) []string {
	secrets, _ := objectNames(p)
	return secrets
}

// ConfigMapNames returns the names of the ConfigMaps that the pod refers to.
func ConfigMapNames(p *v1.Pod) []string {
	_, configMaps := objectNames(p)
	return configMaps
}

// objectNames returns the names of the Secrets and ConfigMaps that the pod refers to.
func objectNames(p *v1.Pod) (secrets, configMaps []string) {
	for _, s := range p.Spec.ImagePullSecrets {
		secrets = append(secrets, s.Name)
	}
	environments(p, func(env []v1.EnvVar, from []v1.EnvFromSource) {
		for _, e := range env {
			if e.ValueFrom != nil && e.ValueFrom.SecretKeyRef != nil {
				secrets = append(secrets, e.ValueFrom.SecretKeyRef.Name)
			}
			if e.ValueFrom != nil && e.ValueFrom.ConfigMapKeyRef != nil {
				configMaps = append(configMaps, e.ValueFrom.ConfigMapKeyRef.Name)
			}
		}
		for _, f := range from {
			if f.SecretRef != nil {
				secrets = append(secrets, f.SecretRef.Name)
			}
			if f.ConfigMapRef != nil {
				configMaps = append(configMaps, f.ConfigMapRef.Name)
			}
		}
	})
	for i := range p.Spec.Volumes {
		v := &p.Spec.Volumes[i]
		secrets = append(secrets, secretOfVolume(v))
		if v.ConfigMap != nil {
			configMaps = append(configMaps, v.ConfigMap.Name)
		}
		if v.Projected == nil {
			continue
		}
		for _, s := range v.Projected.Sources {
			if s.Secret != nil {
				secrets = append(secrets, s.Secret.Name)
			}
			if s.ConfigMap != nil {
				configMaps = append(configMaps, s.ConfigMap.Name)
			}
		}
	}
	return withoutEmpty(secrets), withoutEmpty(configMaps)
}

// secretOfVolume returns the name of a volume's Secret, or "". It ignores projected volumes.
func secretOfVolume(v *v1.Volume) string {
	var ref *v1.LocalObjectReference
	switch {
	case v.Secret != nil:
		return v.Secret.SecretName
	case v.AzureFile != nil:
		return v.AzureFile.SecretName
	case v.CephFS != nil:
		ref = v.CephFS.SecretRef
	case v.Cinder != nil:
		ref = v.Cinder.SecretRef
	case v.CSI != nil:
		ref = v.CSI.NodePublishSecretRef
	case v.FlexVolume != nil:
		ref = v.FlexVolume.SecretRef
	case v.ISCSI != nil:
		ref = v.ISCSI.SecretRef
	case v.RBD != nil:
		ref = v.RBD.SecretRef
	case v.ScaleIO != nil:
		ref = v.ScaleIO.SecretRef
	case v.StorageOS != nil:
		ref = v.StorageOS.SecretRef
	}
	if ref == nil {
		return ""
	}
	return ref.Name
}

// environments calls visit with the environment variables of every container.
func environments(p *v1.Pod, visit func([]v1.EnvVar, []v1.EnvFromSource)) {
	for _, list := range [][]v1.Container{p.Spec.InitContainers, p.Spec.Containers} {
		for i := range list {
			visit(list[i].Env, list[i].EnvFrom)
		}
	}
	for i := range p.Spec.EphemeralContainers {
		visit(p.Spec.EphemeralContainers[i].Env, p.Spec.EphemeralContainers[i].EnvFrom)
	}
}

func withoutEmpty(names []string) []string {
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}
