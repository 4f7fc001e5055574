package informer

import (
	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	batchv1 "k8s.io/api/batch/v1"
	certificatesv1 "k8s.io/api/certificates/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	resourcev1 "k8s.io/api/resource/v1"
	storagev1 "k8s.io/api/storage/v1"
	storagemigrationv1 "k8s.io/api/storagemigration/v1"
	appslisters "k8s.io/client-go/listers/apps/v1"
	autoscalinglisters "k8s.io/client-go/listers/autoscaling/v2"
	batchlisters "k8s.io/client-go/listers/batch/v1"
	certificateslisters "k8s.io/client-go/listers/certificates/v1"
	coordinationlisters "k8s.io/client-go/listers/coordination/v1"
	corelisters "k8s.io/client-go/listers/core/v1"
	discoverylisters "k8s.io/client-go/listers/discovery/v1"
	networkinglisters "k8s.io/client-go/listers/networking/v1"
	policylisters "k8s.io/client-go/listers/policy/v1"
	rbaclisters "k8s.io/client-go/listers/rbac/v1"
	resourcelisters "k8s.io/client-go/listers/resource/v1"
	storagelisters "k8s.io/client-go/listers/storage/v1"
	storagemigrationlisters "k8s.io/client-go/listers/storagemigration/v1"
)

// The functions below return typed informers. They are not methods of Factory, because the compiler would rebuild all
// methods in every package that mentions the type.

func Pods(f Factory) Kind[corelisters.PodLister] {
	return kind(f, v1.SchemeGroupVersion, "pods", corelisters.NewPodLister)
}

func Nodes(f Factory) Kind[corelisters.NodeLister] {
	return kind(f, v1.SchemeGroupVersion, "nodes", corelisters.NewNodeLister)
}

func Services(f Factory) Kind[corelisters.ServiceLister] {
	return kind(f, v1.SchemeGroupVersion, "services", corelisters.NewServiceLister)
}

func Endpoints(f Factory) Kind[corelisters.EndpointsLister] {
	return kind(f, v1.SchemeGroupVersion, "endpoints", corelisters.NewEndpointsLister)
}

func Namespaces(f Factory) Kind[corelisters.NamespaceLister] {
	return kind(f, v1.SchemeGroupVersion, "namespaces", corelisters.NewNamespaceLister)
}

func ServiceAccounts(f Factory) Kind[corelisters.ServiceAccountLister] {
	return kind(f, v1.SchemeGroupVersion, "serviceaccounts", corelisters.NewServiceAccountLister)
}

func ConfigMaps(f Factory) Kind[corelisters.ConfigMapLister] {
	return kind(f, v1.SchemeGroupVersion, "configmaps", corelisters.NewConfigMapLister)
}

func ResourceQuotas(f Factory) Kind[corelisters.ResourceQuotaLister] {
	return kind(f, v1.SchemeGroupVersion, "resourcequotas", corelisters.NewResourceQuotaLister)
}

func ReplicationControllers(f Factory) Kind[corelisters.ReplicationControllerLister] {
	return kind(f, v1.SchemeGroupVersion, "replicationcontrollers", corelisters.NewReplicationControllerLister)
}

func PersistentVolumes(f Factory) Kind[corelisters.PersistentVolumeLister] {
	return kind(f, v1.SchemeGroupVersion, "persistentvolumes", corelisters.NewPersistentVolumeLister)
}

func PersistentVolumeClaims(f Factory) Kind[corelisters.PersistentVolumeClaimLister] {
	return kind(f, v1.SchemeGroupVersion, "persistentvolumeclaims", corelisters.NewPersistentVolumeClaimLister)
}

func Deployments(f Factory) Kind[appslisters.DeploymentLister] {
	return kind(f, appsv1.SchemeGroupVersion, "deployments", appslisters.NewDeploymentLister)
}

func ReplicaSets(f Factory) Kind[appslisters.ReplicaSetLister] {
	return kind(f, appsv1.SchemeGroupVersion, "replicasets", appslisters.NewReplicaSetLister)
}

func StatefulSets(f Factory) Kind[appslisters.StatefulSetLister] {
	return kind(f, appsv1.SchemeGroupVersion, "statefulsets", appslisters.NewStatefulSetLister)
}

func DaemonSets(f Factory) Kind[appslisters.DaemonSetLister] {
	return kind(f, appsv1.SchemeGroupVersion, "daemonsets", appslisters.NewDaemonSetLister)
}

func ControllerRevisions(f Factory) Kind[appslisters.ControllerRevisionLister] {
	return kind(f, appsv1.SchemeGroupVersion, "controllerrevisions", appslisters.NewControllerRevisionLister)
}

func Jobs(f Factory) Kind[batchlisters.JobLister] {
	return kind(f, batchv1.SchemeGroupVersion, "jobs", batchlisters.NewJobLister)
}

func CronJobs(f Factory) Kind[batchlisters.CronJobLister] {
	return kind(f, batchv1.SchemeGroupVersion, "cronjobs", batchlisters.NewCronJobLister)
}

func HorizontalPodAutoscalers(f Factory) Kind[autoscalinglisters.HorizontalPodAutoscalerLister] {
	return kind(f, autoscalingv2.SchemeGroupVersion, "horizontalpodautoscalers", autoscalinglisters.NewHorizontalPodAutoscalerLister)
}

func CertificateSigningRequests(f Factory) Kind[certificateslisters.CertificateSigningRequestLister] {
	return kind(f, certificatesv1.SchemeGroupVersion, "certificatesigningrequests", certificateslisters.NewCertificateSigningRequestLister)
}

func Leases(f Factory) Kind[coordinationlisters.LeaseLister] {
	return kind(f, coordinationv1.SchemeGroupVersion, "leases", coordinationlisters.NewLeaseLister)
}

func EndpointSlices(f Factory) Kind[discoverylisters.EndpointSliceLister] {
	return kind(f, discoveryv1.SchemeGroupVersion, "endpointslices", discoverylisters.NewEndpointSliceLister)
}

func NetworkPolicies(f Factory) Kind[networkinglisters.NetworkPolicyLister] {
	return kind(f, networkingv1.SchemeGroupVersion, "networkpolicies", networkinglisters.NewNetworkPolicyLister)
}

func PodDisruptionBudgets(f Factory) Kind[policylisters.PodDisruptionBudgetLister] {
	return kind(f, policyv1.SchemeGroupVersion, "poddisruptionbudgets", policylisters.NewPodDisruptionBudgetLister)
}

func ClusterRoles(f Factory) Kind[rbaclisters.ClusterRoleLister] {
	return kind(f, rbacv1.SchemeGroupVersion, "clusterroles", rbaclisters.NewClusterRoleLister)
}

func ResourceClaims(f Factory) Kind[resourcelisters.ResourceClaimLister] {
	return kind(f, resourcev1.SchemeGroupVersion, "resourceclaims", resourcelisters.NewResourceClaimLister)
}

func ResourceClaimTemplates(f Factory) Kind[resourcelisters.ResourceClaimTemplateLister] {
	return kind(f, resourcev1.SchemeGroupVersion, "resourceclaimtemplates", resourcelisters.NewResourceClaimTemplateLister)
}

func ResourceSlices(f Factory) Kind[resourcelisters.ResourceSliceLister] {
	return kind(f, resourcev1.SchemeGroupVersion, "resourceslices", resourcelisters.NewResourceSliceLister)
}

func DeviceClasses(f Factory) Kind[resourcelisters.DeviceClassLister] {
	return kind(f, resourcev1.SchemeGroupVersion, "deviceclasses", resourcelisters.NewDeviceClassLister)
}

func DeviceTaintRules(f Factory) Kind[resourcelisters.DeviceTaintRuleLister] {
	return kind(f, resourcev1.SchemeGroupVersion, "devicetaintrules", resourcelisters.NewDeviceTaintRuleLister)
}

func StorageClasses(f Factory) Kind[storagelisters.StorageClassLister] {
	return kind(f, storagev1.SchemeGroupVersion, "storageclasses", storagelisters.NewStorageClassLister)
}

func VolumeAttributesClasses(f Factory) Kind[storagelisters.VolumeAttributesClassLister] {
	return kind(f, storagev1.SchemeGroupVersion, "volumeattributesclasses", storagelisters.NewVolumeAttributesClassLister)
}

func VolumeAttachments(f Factory) Kind[storagelisters.VolumeAttachmentLister] {
	return kind(f, storagev1.SchemeGroupVersion, "volumeattachments", storagelisters.NewVolumeAttachmentLister)
}

func CSIDrivers(f Factory) Kind[storagelisters.CSIDriverLister] {
	return kind(f, storagev1.SchemeGroupVersion, "csidrivers", storagelisters.NewCSIDriverLister)
}

func CSINodes(f Factory) Kind[storagelisters.CSINodeLister] {
	return kind(f, storagev1.SchemeGroupVersion, "csinodes", storagelisters.NewCSINodeLister)
}

func CSIStorageCapacities(f Factory) Kind[storagelisters.CSIStorageCapacityLister] {
	return kind(f, storagev1.SchemeGroupVersion, "csistoragecapacities", storagelisters.NewCSIStorageCapacityLister)
}

func StorageVersionMigrations(f Factory) Kind[storagemigrationlisters.StorageVersionMigrationLister] {
	return kind(f, storagemigrationv1.SchemeGroupVersion, "storageversionmigrations", storagemigrationlisters.NewStorageVersionMigrationLister)
}
