package launch

import (
	"errors"
	"reflect"
	"testing"

	"github.com/opencontainers/runc/libcontainer"
	"github.com/opencontainers/runc/libcontainer/configs"
	"golang.org/x/sys/unix"
)

// handled has the fields of a configuration that this package acts on.
var handled = map[string]bool{
	"Rootfs": true, "RootPropagation": true, "Readonlyfs": true, "Mounts": true, "Devices": true, "MaskPaths": true, "ReadonlyPaths": true,
	"Namespaces": true, "Cgroups": true, "OomScoreAdj": true, "Seccomp": true, "Capabilities": true, "NoNewPrivileges": true,
	"AppArmorProfile": true, "Rlimits": true, "Version": true, "Labels": true,
}

// TestUnsupportedFieldsAreRejected sets each field of the configuration, including future libcontainer fields.
func TestUnsupportedFieldsAreRejected(t *testing.T) {
	kind := reflect.TypeFor[configs.Config]()
	for i := range kind.NumField() {
		var config configs.Config
		field := reflect.ValueOf(&config).Elem().Field(i)
		switch field.Kind() {
		case reflect.Map:
			field.Set(reflect.MakeMap(field.Type()))
			field.SetMapIndex(reflect.Zero(field.Type().Key()), reflect.Zero(field.Type().Elem()))
		case reflect.Slice:
			field.Set(reflect.MakeSlice(field.Type(), 1, 1))
		case reflect.Pointer:
			field.Set(reflect.New(field.Type().Elem()))
		case reflect.Bool:
			field.SetBool(true)
		case reflect.Int:
			field.SetInt(1)
		case reflect.String:
			field.SetString("x")
		default:
			t.Fatalf("field %s is a %s", kind.Field(i).Name, field.Kind())
		}
		c := Container{Config: &config, Process: &libcontainer.Process{}, Filter: []byte("a filter")}
		if err := c.supported(); errors.Is(err, ErrUnsupported) == handled[kind.Field(i).Name] {
			t.Errorf("%s: %v", kind.Field(i).Name, err)
		}
	}
}

func TestUnsupportedMountsAreRejected(t *testing.T) {
	proc := &configs.Mount{Device: "proc", Destination: "/proc"}
	dev := &configs.Mount{Device: "tmpfs", Destination: "/dev", Data: "mode=755"}
	for name, c := range map[string]struct {
		mount *configs.Mount
		want  bool
	}{
		"bind":                {&configs.Mount{Device: "bind", Destination: "/data"}, true},
		"below /proc":         {&configs.Mount{Device: "bind", Destination: "/a/../proc/uptime"}, false},
		"at the root":         {&configs.Mount{Device: "bind", Destination: "/./"}, false},
		"the host's /dev":     {&configs.Mount{Device: "bind", Destination: "dev"}, false},
		"a second /proc":      {&configs.Mount{Device: "proc", Destination: "/proc"}, false},
		"other file system":   {&configs.Mount{Device: "ext4", Destination: "/data"}, false},
		"synchronous":         {&configs.Mount{Device: "tmpfs", Destination: "/data", Data: "mode=755", Flags: unix.MS_SYNCHRONOUS}, false},
		"mapped":              {&configs.Mount{Device: "bind", Destination: "/data", IDMapping: &configs.MountIDMapping{}}, false},
		"mode of mount point": {&configs.Mount{Device: "tmpfs", Destination: "/data"}, false},
	} {
		if err := supportedMounts([]*configs.Mount{proc, dev, c.mount}); (err == nil) != c.want {
			t.Errorf("%s: %v", name, err)
		}
	}
	for name, mounts := range map[string][]*configs.Mount{"no mounts": nil, "no /proc": {dev}, "no /dev": {proc}, "late /proc": {dev, proc}} {
		if err := supportedMounts(mounts); err == nil {
			t.Errorf("%s: supported", name)
		}
	}
}
