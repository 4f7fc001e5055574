package admit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	authenticationv1 "k8s.io/api/authentication/v1"
	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/authorization/authorizer"

	podkit "github.com/proa-project/proa/internal/kube/pods"
)

// restrictTokens lets a node request tokens only for service accounts of pods that it
// runs.
func restrictTokens(ctx context.Context, o NodeObjects, node string, a admission.Attributes) error {
	asked, ok := a.GetObject().(*authenticationv1.TokenRequest)
	if a.GetOperation() != admission.Create || a.GetSubresource() != "token" || !ok {
		return nil
	}
	ref := asked.Spec.BoundObjectRef
	switch {
	case ref == nil, ref.APIVersion != "v1", ref.Kind != "Pod", ref.Name == "":
		return errors.New("node requested token not bound to a pod")
	case ref.UID == "":
		return errors.New("node requested token with a pod binding without a uid")
	}
	pod, err := o.Pod(ctx, a.GetNamespace(), ref.Name)
	switch {
	case err != nil:
		return err
	case pod.UID != ref.UID:
		return fmt.Errorf("the UID in the bound object reference (%s) does not match the UID in record. The object might have been deleted and then recreated", ref.UID)
	case pod.Spec.NodeName != node:
		return errors.New("node requested token bound to a pod scheduled on a different node")
	}
	return restrictAudience(ctx, o, pod, asked.Spec.Audiences, a)
}

// restrictAudience requires that the requested token audience is specified by the pod or by one of its CSI drivers, unless the node
// is explicitly authorized for that audience.
func restrictAudience(ctx context.Context, o NodeObjects, pod *corev1.Pod, audiences []string, a admission.Attributes) error {
	if len(audiences) > 1 {
		return errors.New("node may only request 0 or 1 audiences")
	}
	audience := ""
	if len(audiences) == 1 {
		audience = audiences[0]
	}
	for i := range pod.Spec.Volumes {
		if wantsAudience(ctx, o, pod, &pod.Spec.Volumes[i], audience) {
			return nil
		}
	}
	decision, _, err := o.Authorizer.Authorize(ctx, authorizer.AttributesRecord{
		User: a.GetUserInfo(), Verb: "request-serviceaccounts-token-audience", Namespace: a.GetNamespace(), APIGroup: "", APIVersion: "v1",
		Resource: audience, Name: a.GetName(), ResourceRequest: true,
	})
	switch {
	case decision == authorizer.DecisionAllow:
		return nil
	case err != nil:
		return fmt.Errorf("error authorizing %s to request tokens for audience %q: %w", a.GetUserInfo().GetName(), audience, err)
	}
	return fmt.Errorf("%s is not authorized to request tokens for audience %q", a.GetUserInfo().GetName(), audience)
}

func wantsAudience(ctx context.Context, o NodeObjects, pod *corev1.Pod, v *corev1.Volume, audience string) bool {
	if v.Projected != nil {
		return slices.ContainsFunc(v.Projected.Sources, func(s corev1.VolumeProjection) bool {
			return s.ServiceAccountToken != nil && s.ServiceAccountToken.Audience == audience
		})
	}
	name := driverOf(ctx, o, pod, v)
	if name == "" {
		return false
	}
	driver, err := o.Driver(ctx, name)
	return err == nil && slices.ContainsFunc(driver.Spec.TokenRequests, func(t storagev1.TokenRequest) bool { return t.Audience == audience })
}

func driverOf(ctx context.Context, o NodeObjects, pod *corev1.Pod, v *corev1.Volume) string {
	if v.CSI != nil {
		return v.CSI.Driver
	}
	claim := podkit.ClaimName(pod, v)
	if claim == "" {
		return ""
	}
	c, err := o.Claim(ctx, pod.Namespace, claim)
	if err != nil {
		return ""
	}
	volume, err := o.Volume(ctx, c.Spec.VolumeName)
	if err != nil || volume.Spec.CSI == nil {
		return ""
	}
	return volume.Spec.CSI.Driver
}

// restrictCertificates lets a node request certificates only in its own name.
func restrictCertificates(_ context.Context, _ NodeObjects, node string, a admission.Attributes) error {
	request, ok := a.GetObject().(*certificatesv1.CertificateSigningRequest)
	if a.GetOperation() != admission.Create || !ok {
		return nil
	}
	if request.Spec.SignerName != certificatesv1.KubeletServingSignerName && request.Spec.SignerName != certificatesv1.KubeAPIServerClientKubeletSignerName {
		return nil
	}
	name, err := requestedName(request.Spec.Request)
	if err != nil {
		return err
	}
	if want := "system:node:" + node; name != want {
		return fmt.Errorf("can only create a node CSR with CN=%s", want)
	}
	return nil
}

// restrictPodCertificates lets a node request certificates only for pods that it runs.
func restrictPodCertificates(ctx context.Context, o NodeObjects, node string, a admission.Attributes) error {
	request, ok := a.GetObject().(*certificatesv1.PodCertificateRequest)
	if a.GetOperation() != admission.Create || a.GetSubresource() != "" || !ok {
		return fmt.Errorf("unexpected operation %v", a.GetOperation())
	}
	s := request.Spec
	if string(s.NodeName) != node {
		return fmt.Errorf("PodCertificateRequest.Spec.NodeName=%q, which is not the requesting node %q", s.NodeName, node)
	}
	object, err := o.Node(ctx, node)
	if err != nil {
		return err
	}
	pod, err := o.Pod(ctx, a.GetNamespace(), s.PodName)
	if err != nil {
		return err
	}
	account, err := o.Account(ctx, a.GetNamespace(), s.ServiceAccountName)
	if err != nil {
		return err
	}
	full := a.GetNamespace() + "/" + s.PodName
	switch {
	case object.UID != s.NodeUID:
		return fmt.Errorf("PodCertificateRequest for pod %q names node UID %q, inconsistent with the running node (%q)", full, s.NodeUID, object.UID)
	case pod.UID != s.PodUID:
		return fmt.Errorf("PodCertificateRequest for pod %q contains pod UID (%q) which differs from running pod %q", full, s.PodUID, pod.UID)
	case pod.Spec.NodeName != node:
		return fmt.Errorf("pod %q is not running on node %q named in the PodCertificateRequest", full, node)
	case isMirror(pod):
		return fmt.Errorf("pod %q is a mirror pod", full)
	case pod.Spec.ServiceAccountName != s.ServiceAccountName:
		return fmt.Errorf("PodCertificateRequest for pod %q contains serviceAccountName (%q) that differs from running pod (%q)", full, s.ServiceAccountName, pod.Spec.ServiceAccountName)
	case account.UID != s.ServiceAccountUID:
		return fmt.Errorf("PodCertificateRequest for pod %q names service account UID %q, which differs from the running service account (%q)", full, s.ServiceAccountUID, account.UID)
	}
	return restrictSigner(ctx, o, pod, s.SignerName, a)
}

// restrictSigner lets a node request a pod certificate from a signer in two cases: the pod has a podCertificate volume
// for that signer, or the node is explicitly authorized to use the signer.
func restrictSigner(ctx context.Context, o NodeObjects, pod *corev1.Pod, signer string, a admission.Attributes) error {
	isOfSigner := func(s corev1.VolumeProjection) bool {
		return s.PodCertificate != nil && s.PodCertificate.SignerName == signer
	}
	for i := range pod.Spec.Volumes {
		if p := pod.Spec.Volumes[i].Projected; p != nil && slices.ContainsFunc(p.Sources, isOfSigner) {
			return nil
		}
	}
	if isAllowed(ctx, o.Authorizer, authorizer.AttributesRecord{
		User: a.GetUserInfo(), Verb: "request-serviceaccounts-podcertificate-signer", APIGroup: certificatesv1.GroupName, APIVersion: a.GetResource().Version,
		Resource: strings.ReplaceAll(signer, "/", ":"), Namespace: a.GetNamespace(), Name: pod.Spec.ServiceAccountName,
	}) {
		return nil
	}
	return fmt.Errorf("pod %q does not mount a podCertificate projected volume for signer %q", pod.Namespace+"/"+pod.Name, signer)
}
