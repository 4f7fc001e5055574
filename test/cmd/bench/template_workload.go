package main

import (
	"archive/tar"
	"context"
	"encoding/base64"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"

	"k8s.io/client-go/util/cert"

	"github.com/proa-project/proa/internal/runtime/images/imagetest"
	"github.com/proa-project/proa/internal/sys/checkout"
)

const (
	templateCRDs   = 50
	templateFields = 100 // per CRD
	templatePods   = 10
	templateImage  = "proa.test/template:bench"
)

const templateCRD = `---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: kind%[1]ds.bench.example.org}
spec:
  group: bench.example.org
  scope: Namespaced
  names: {plural: kind%[1]ds, kind: Kind%[1]d}
  versions:
  - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {%[2]s}}}}}}
`

const templateDeployment = `---
apiVersion: apps/v1
kind: Deployment
metadata: {name: %[1]s}
spec:
  replicas: %[2]d
  selector: {matchLabels: {app: %[1]s}}
  template:
    metadata: {labels: {app: %[1]s}}
    spec:
      volumes: [{name: v, %[3]s}]
      containers:
      - {name: c, image: "` + templateImage + `", command: [/bin/sh, -c, %[5]q], volumeMounts: [{name: v, mountPath: %[4]s}], readinessProbe: {tcpSocket: {port: 443}}}
`

const templateOthers = `---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
---
{apiVersion: v1, kind: Secret, metadata: {name: tls}, data: {tls.crt: %[1]s, tls.key: %[2]s}}
---
{apiVersion: v1, kind: Service, metadata: {name: hook}, spec: {selector: {app: hook}, ports: [{port: 443}]}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: hook}
webhooks:
- name: hook.bench.example.org
  admissionReviewVersions: [v1]
  sideEffects: None
  clientConfig: {caBundle: %[1]s, service: {namespace: default, name: hook}}
  rules: [{apiGroups: [bench.example.org], apiVersions: [v1], operations: [CREATE], resources: ["*"]}]
`

// templateManifest returns the objects that the template has.
func templateManifest(pods int) (string, error) {
	var manifest, fields strings.Builder
	for i := range templateFields {
		fmt.Fprintf(&fields, "field%d: {type: string, description: %q}, ", i, strings.Repeat("Describes the field. ", 5))
	}
	for i := range templateCRDs {
		fmt.Fprintf(&manifest, templateCRD, i, fields.String())
	}
	certificate, key, err := cert.GenerateSelfSignedCertKey("hook.default.svc", nil, nil)
	fmt.Fprintf(&manifest, templateOthers, base64.StdEncoding.EncodeToString(certificate), base64.StdEncoding.EncodeToString(key))
	const serve = "trap exit TERM; httpd -f -p 443 -h /data & wait"
	fmt.Fprintf(&manifest, templateDeployment, "hook", 1, "secret: {secretName: tls}", "/tls", "exec /webhook")
	fmt.Fprintf(&manifest, templateDeployment, "web", pods-2, "emptyDir: {}", "/data", serve)
	fmt.Fprintf(&manifest, templateDeployment, "store", 1, "persistentVolumeClaim: {claimName: data}", "/data", "[ -e /data/f ] || head -c 10485760 /dev/urandom >/data/f; "+serve)
	return manifest.String(), err
}

// writeTemplateImage writes an image with busybox and the webhook, and returns its path.
func writeTemplateImage(ctx context.Context, dir string) (string, error) {
	root, err := checkout.Root()
	if err != nil {
		return "", err
	}
	binary, archive := filepath.Join(dir, "webhook"), filepath.Join(dir, "template.tar")
	if out, err := exec.CommandContext(ctx, "go", "build", "-C", root, "-o", binary, "./test/cmd/bench/webhook").CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the webhook: %w\n%s", err, out)
	}
	webhook, err := imagetest.Programs(binary)
	if err != nil {
		return "", err
	}
	tools, err := imagetest.BusyboxLayer()
	if err != nil {
		return "", err
	}
	built, err := imagetest.Build(imagetest.Image{Layers: []imagetest.Layer{tools, webhook, {{Path: "webhook", Type: tar.TypeSymlink, Link: binary}}}})
	if err != nil {
		return "", err
	}
	return archive, writeArchive(built, templateImage, archive)
}
