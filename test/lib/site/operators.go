package site

import (
	"archive/tar"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/proa-project/proa/internal/runtime/images/imagetest"
	"github.com/proa-project/proa/test/lib/suite"
)

// This file installs other projects' operators. A suite that does so needs the tool "operators".

// InstallCloudNativePG applies the project's own manifest, with images from this host. It returns the name of the default
// image for databases, which also has Redis and nginx.
func (s *Site) InstallCloudNativePG(hosts ...*Host) (postgres string) {
	s.Helper()
	manifest, err := os.ReadFile(suite.Path("bin/operators/cnpg.yaml"))
	s.Check(err)
	operator := regexp.MustCompile(`ghcr.io/cloudnative-pg/cloudnative-pg:\S+`).Find(manifest)
	s.importImage(string(operator), s.operatorImage("cnpg"), hosts)

	postgres, image := s.postgresImage()
	s.importImage(postgres, image, hosts)

	s.Share("cnpg.yaml", []byte(strings.NewReplacer(
		"imagePullPolicy: Always", "imagePullPolicy: IfNotPresent",
		"- name: OPERATOR_IMAGE_NAME", "- {name: POSTGRES_IMAGE_NAME, value: '"+postgres+"'}\n        - name: OPERATOR_IMAGE_NAME",
		"cpu: 100m", "cpu: 500m", // the hosts share their processors, and a tenth of one fails the startup probe
	).Replace(string(manifest))))
	s.Retry(hosts[0], "kubectl apply --server-side -f cnpg.yaml")
	s.Must(hosts[0], "kubectl -n cnpg-system rollout status deployment cnpg-controller-manager")
	return postgres
}

// InstallCertManager installs cert-manager without its webhook. It has the issuers CA and SelfSigned.
func (s *Site) InstallCertManager(hosts ...*Host) {
	s.Helper()
	s.importImage("proa.test/cert-manager:1", s.operatorImage("cert-manager"), hosts)
	s.Must(hosts[0], "kubectl apply --server-side -f "+suite.Path("bin/operators/cert-manager-crds"))
	s.Must(hosts[0], "kubectl apply -f "+suite.Path("test/lib/site/testdata/operators/cert-manager.yaml"))
	s.Must(hosts[0], "kubectl -n cert-manager rollout status deployment cert-manager")
}

func (s *Site) importImage(name string, image imagetest.Image, hosts []*Host) {
	s.Helper()
	archive, err := archiveOf(name, image)
	s.Check(err)
	s.Share("import.tar", archive)
	for _, h := range hosts {
		s.Must(h, "proa image import import.tar")
	}
}

// operatorImage has a program of bin/operators at both paths where CloudNativePG expects its own.
func (s *Site) operatorImage(program string) imagetest.Image {
	tools, toolsErr := imagetest.BusyboxLayer()
	files, filesErr := imagetest.Programs(suite.Path("bin/operators/" + program))
	s.Check(errors.Join(toolsErr, filesErr))

	files[0].Path = "operator/manager_" + runtime.GOARCH
	files = append(files, imagetest.File{Path: "manager", Type: tar.TypeSymlink, Link: files[0].Path, Mode: 0o777})
	return imagetest.Image{Layers: []imagetest.Layer{tools, files}, Config: ocispec.ImageConfig{User: "65532:65532"}}
}

// postgresImage adds what replication needs. CloudNativePG reads the version from the tag, and runs as user 26.
func (s *Site) postgresImage() (name string, _ imagetest.Image) {
	image, bin, err := databasesImage()
	s.Check(err)
	paths := []string{"/usr/sbin/nginx", "/usr/bin/curl", filepath.Join(bin, "../lib/libpqwalreceiver.so")}
	for _, program := range []string{"pg_basebackup", "pg_config", "pg_isready", "pg_rewind"} {
		paths = append(paths, filepath.Join(bin, program))
	}
	files, err := imagetest.Programs(paths...)
	s.Check(err)

	users := "root:x:0:0::/root:/bin/sh\npostgres:x:26:26::/tmp:/bin/sh\nnobody:x:65534:65534::/tmp:/bin/sh\n"
	image.Layers = append(image.Layers, append(files, imagetest.File{Path: "etc/passwd", Body: []byte(users)}))
	image.Config.StopSignal = ""
	return "proa.test/postgresql:" + filepath.Base(filepath.Dir(bin)), image
}
