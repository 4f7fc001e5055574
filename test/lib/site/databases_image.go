package site

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/proa-project/proa/internal/runtime/images/imagetest"
	"github.com/proa-project/proa/test/lib/suite"
)

const DatabasesImage = "proa.test/databases:1"

// databasesArchive returns an image with the host's PostgreSQL, SQLite and Redis, and the scripts in testdata/databases.
var databasesArchive = sync.OnceValues(func() ([]byte, error) {
	image, _, err := databasesImage()
	if err != nil {
		return nil, err
	}
	return archiveOf(DatabasesImage, image)
})

// databasesImage also returns the directory of PostgreSQL's programs.
func databasesImage() (_ imagetest.Image, bin string, _ error) {
	versions, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres") // the pattern is valid
	if len(versions) == 0 {
		return imagetest.Image{}, "", errors.New("PostgreSQL is not installed: run `hack/setup.sh test`")
	}
	bin = filepath.Dir(versions[0])
	lib, share := filepath.Join(bin, "../lib"), filepath.Join("/usr/share/postgresql", filepath.Base(filepath.Dir(bin)))
	paths := []string{"/usr/bin/sqlite3", "/usr/bin/redis-server", "/usr/bin/redis-cli", "/usr/bin/redis-check-aof"}
	for _, name := range []string{"postgres", "initdb", "pg_ctl", "pg_controldata", "psql", "pgbench", "pg_amcheck"} {
		paths = append(paths, filepath.Join(bin, name))
	}
	for _, name := range []string{"plpgsql.so", "dict_snowball.so", "amcheck.so"} {
		paths = append(paths, filepath.Join(lib, name))
	}

	tools, toolsErr := imagetest.BusyboxLayer()
	programs, programsErr := imagetest.Programs(paths...)
	data, dataErr := layerOf(share, share)
	scripts, scriptsErr := layerOf(suite.Path("test/lib/site/testdata/databases"), "/databases")
	if err := errors.Join(toolsErr, programsErr, dataErr, scriptsErr); err != nil {
		return imagetest.Image{}, "", fmt.Errorf("%w: run `hack/setup.sh test`", err)
	}
	data = append(data, imagetest.File{Path: "usr/share/zoneinfo/"})
	return imagetest.Image{
		Layers: []imagetest.Layer{tools, slices.Concat(programs, data, scripts)},
		// As in PostgreSQL's official image. After SIGTERM, it would wait for its clients.
		Config: ocispec.ImageConfig{User: "nobody", Env: []string{"PATH=/usr/bin:/bin:" + bin}, StopSignal: "SIGINT"},
	}, bin, nil
}

func archiveOf(name string, image imagetest.Image) ([]byte, error) {
	image.Plain = true
	built, err := imagetest.Build(image)
	if err != nil {
		return nil, err
	}
	var archive bytes.Buffer
	err = built.WriteOCIArchive(&archive, name)
	return archive.Bytes(), err
}

// layerOf returns the regular files below dir, at the path target.
func layerOf(dir, target string) (layer imagetest.Layer, err error) {
	err = fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if path == "man" {
			return fs.SkipDir
		}
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		body, err := os.ReadFile(filepath.Join(dir, path))
		layer = append(layer, imagetest.File{Path: strings.TrimPrefix(filepath.Join(target, path), "/"), Body: body, Mode: 0o755})
		return err
	})
	return layer, err
}
