package apiserver

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	nodev1 "k8s.io/api/node/v1"
	schedulingv1 "k8s.io/api/scheduling/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/authorization/authorizer"

	"github.com/proa-project/proa/internal/config/kubeversion"
	"github.com/proa-project/proa/internal/controlplane/apiserver/admit"
	"github.com/proa-project/proa/internal/controlplane/apiserver/objects"
	"github.com/proa-project/proa/internal/kube/informer"
)

// mandatoryPlugins cannot be disabled. All but the first do what upstream does outside admission, mostly in its storage layer.
func (s *Server) mandatoryPlugins(a authorizer.Authorizer) []admission.Interface {
	plugins := []admission.Interface{
		admit.RestoreHold(informer.Namespaces(s.Informers()).Lister().Get, s.latestNamespace),
		admit.ServiceAccountToken(admit.TokenSecrets{Account: s.serviceAccount, Sign: s.issuer.Legacy, CA: s.rootCA}),
		admit.ProtectSystemPriorityClasses(),
		admit.ClaimAdminAccess(s.latestNamespace),
		admit.ClaimTemplateAdminAccess(s.latestNamespace),
		admit.AllocationAdminAccess(s.latestNamespace),
		admit.PolicyParams{Authorizer: a, Policy: s.storedPolicy, Resource: s.resourceOfKind},
		admit.PodCertificateSigning(a),
		admit.Corefile(s.latestService, s.latestConfigMap),
	}
	if !s.config.API.Lacks(kubeversion.Plugin, "ClaimStatus") {
		plugins = append(plugins, admit.ClaimStatus(a))
	}
	return plugins
}

func (s *Server) latestService(ctx context.Context, namespace, name string) (*corev1.Service, error) {
	return objects.GetLatest[*corev1.Service](ctx, s.stores["services"], namespace, name)
}

func (s *Server) latestConfigMap(ctx context.Context, namespace, name string) (*corev1.ConfigMap, error) {
	return objects.GetLatest[*corev1.ConfigMap](ctx, s.stores["configmaps"], namespace, name)
}

// simplePlugins returns the plugins whose creation cannot fail and starts nothing, by upstream's names.
func (s *Server) simplePlugins(a authorizer.Authorizer, c *admit.Settings) map[string][]admission.Interface {
	limits := func(ctx context.Context, namespace string) ([]*corev1.LimitRange, error) {
		return list[*corev1.LimitRange](ctx, s, "limitranges", namespace)
	}
	const priorityClasses, storageClasses = "priorityclasses.scheduling.k8s.io", "storageclasses.storage.k8s.io"
	priorities := lister[*schedulingv1.PriorityClass](s, priorityClasses)
	node, namespace := getter[*corev1.Node](s, "nodes"), getter[*corev1.Namespace](s, "namespaces")
	declared := []admission.Interface{admit.DeclaredFeatures(node, s.effectiveVersion().BinaryVersion())}
	if !s.config.API.Lacks(kubeversion.Plugin, "NodeAllocatableDevices") {
		declared = append(declared, admit.AllocatableDevices(node, lister[*corev1.Node](s, "nodes")))
	}
	runtimeClass := getter[*nodev1.RuntimeClass](s, "runtimeclasses.node.k8s.io")
	rejectsEmptyOverhead := s.config.API.Lacks(kubeversion.Plugin, "EmptyOverheadIgnored")
	return map[string][]admission.Interface{
		"AlwaysAdmit":                          nil,
		"AlwaysPullImages":                     {admit.AlwaysPullImages()},
		"AuthorizationConditionsEnforcer":      nil, // conditional authorization is off
		"CertificateApproval":                  {admit.CertificateApproval(a)},
		"CertificateSigning":                   {admit.CertificateSigning(a)},
		"CertificateSubjectRestriction":        {admit.CertificateSubjectRestriction()},
		"ClusterTrustBundleAttest":             {admit.ClusterTrustBundleAttest(a)},
		"DefaultIngressClass":                  {admit.DefaultIngressClass(lister[*networkingv1.IngressClass](s, "ingressclasses.networking.k8s.io"))},
		"DefaultStorageClass":                  {admit.DefaultStorageClass(lister[*storagev1.StorageClass](s, storageClasses))},
		"DefaultTolerationSeconds":             {admit.DefaultTolerationSeconds(s.config.Admission)},
		"DenyServiceExternalIPs":               {admit.DenyServiceExternalIPs()},
		"EventRateLimit":                       {admit.EventRateLimit(c.EventLimits)},
		"ExtendedResourceToleration":           {admit.ExtendedResourceToleration()},
		"LimitPodHardAntiAffinityTopology":     {admit.LimitPodHardAntiAffinityTopology()},
		"LimitRanger":                          {admit.PodLimitRanger(limits), admit.ClaimLimitRanger(limits)},
		"NamespaceAutoProvision":               {admit.NamespaceAutoProvision(namespace, s.client.CoreV1().Namespaces())},
		"NamespaceExists":                      {admit.NamespaceExists(namespace)},
		"NodeDeclaredFeatureValidator":         declared,
		"NodeRestriction":                      {admit.NewNodeRestriction(s.nodeObjects(a))},
		"OwnerReferencesPermissionEnforcement": {admit.OwnerReferencesPermissionEnforcement(a, s.discoverKind)},
		"PersistentVolumeClaimResize":          {admit.ClaimResize(getter[*storagev1.StorageClass](s, storageClasses))},
		"PodGroupProtection":                   nil, // its API is not served
		"PodNodeSelector":                      {admit.PodNodeSelector(c.NodeSelectors, s.latestNamespace)},
		"PodResizeValidator":                   {admit.PodResize(node)},
		"PodTolerationRestriction":             {admit.PodTolerationRestriction(c.Tolerations, s.latestNamespace)},
		"PodTopologyLabels":                    {admit.NewPodTopologyLabels(s.informedNode())},
		"Priority":                             {admit.Priority(getter[*schedulingv1.PriorityClass](s, priorityClasses), priorities), admit.SingleDefaultPriorityClass(priorities)},
		"RuntimeClass":                         {admit.RuntimeClass(runtimeClass, rejectsEmptyOverhead)},
		"ServiceAccount":                       {admit.ServiceAccount(s.serviceAccount)},
		"StorageObjectInUseProtection":         {admit.ProtectClaimsInUse(), admit.ProtectVolumesInUse(), admit.ProtectVolumeAttributesClassesInUse()},
		"TaintNodesByCondition":                {admit.TaintNewNodes()},
	}
}

// newPlugin creates a plugin that is neither among simplePlugins nor policyPlugins.
func (s *Server) newPlugin(name string, c *admit.Settings) (admission.Interface, error) {
	switch name {
	case "NamespaceLifecycle":
		return s.namespaceLifecycle()
	case "ImagePolicyWebhook":
		return admit.ImagePolicyWebhook(c.ImagePolicy, s.reachLoopback)
	case "ResourceQuota":
		return s.quotaPlugin(c)
	case "PodSecurity":
		return admit.NewPodSecurity(c.PodSecurity, int(s.config.API.Minor()), getter[*corev1.Namespace](s, "namespaces"), func(ctx context.Context, namespace string) ([]*corev1.Pod, error) {
			return list[*corev1.Pod](ctx, s, "pods", namespace)
		})
	}
	return nil, errors.New("not implemented")
}

func (s *Server) serviceAccount(ctx context.Context, namespace, name string) (*corev1.ServiceAccount, error) {
	return s.lookup.ServiceAccount(ctx, namespace, name)
}

// latestNamespace bypasses the cache, because the namespace may have just been labeled or annotated.
func (s *Server) latestNamespace(ctx context.Context, name string) (*corev1.Namespace, error) {
	return objects.GetLatest[*corev1.Namespace](ctx, s.stores["namespaces"], "", name)
}
