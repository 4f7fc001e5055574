package registry

import (
	"context"
	"fmt"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/yaml"
)

const (
	// KEP-1755 defines this name and key for the ConfigMap in kube-public that advertises a local registry.
	hostingName, hostingKey = "local-registry-hosting", "localRegistryHosting.v1"
	// nodeAnnotation names the server that hosts the registry. A ConfigMap without it describes an external registry.
	nodeAnnotation = "proa.dev/registry-node"

	helpURL = "https://github.com/proa-project/proa/blob/main/docs/guides/images.md"
)

// announcement is the registry's location, as published in the local-registry-hosting ConfigMap.
type announcement struct{ node, address string }

// announced reads the local-registry-hosting ConfigMap. version is its resource version, or "" if the ConfigMap does
// not exist.
func announced(ctx context.Context, client kubernetes.Interface) (a announcement, version string, err error) {
	found, err := client.CoreV1().ConfigMaps(metav1.NamespacePublic).Get(ctx, hostingName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return a, "", nil
	}
	if err != nil {
		return a, "", err
	}
	var hosting struct{ Host string }
	_ = yaml.Unmarshal([]byte(found.Data[hostingKey]), &hosting) // invalid YAML yields an empty address
	return announcement{node: found.Annotations[nodeAnnotation], address: hosting.Host}, found.ResourceVersion, nil
}

// announce writes the local-registry-hosting ConfigMap, unless it belongs to another registry.
func announce(ctx context.Context, client kubernetes.Interface, want announcement) error {
	have, version, err := announced(ctx, client)
	if err != nil || have == want {
		return err
	}
	object := &v1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: hostingName, ResourceVersion: version, Annotations: map[string]string{nodeAnnotation: want.node}},
		Data:       map[string]string{hostingKey: fmt.Sprintf("host: %q\nhelp: %q\n", want.address, helpURL)},
	}
	switch configMaps := client.CoreV1().ConfigMaps(metav1.NamespacePublic); {
	case version == "":
		_, err = configMaps.Create(ctx, object, metav1.CreateOptions{})
	case have.node == want.node:
		_, err = configMaps.Update(ctx, object, metav1.UpdateOptions{})
	default:
		err = fmt.Errorf("the cluster has another registry, at %q; if it no longer exists, run: kubectl delete configmap -n %s %s", have.address, metav1.NamespacePublic, hostingName)
	}
	return err
}

// Withdraw deletes the Service and the local-registry-hosting ConfigMap if node published them in an earlier run. It
// retries until ctx is cancelled.
func Withdraw(ctx context.Context, client kubernetes.Interface, node string) error {
	return wait.PollUntilContextCancel(ctx, retryInterval, true, func(ctx context.Context) (bool, error) {
		have, version, err := announced(ctx, client)
		if err != nil || have.node != node {
			return err == nil, nil
		}
		err = client.CoreV1().Services(metav1.NamespaceSystem).Delete(ctx, serviceName, metav1.DeleteOptions{})
		if err == nil || apierrors.IsNotFound(err) {
			err = client.CoreV1().ConfigMaps(metav1.NamespacePublic).Delete(ctx, hostingName, *metav1.NewRVDeletionPrecondition(version))
		}
		return err == nil, nil
	})
}
