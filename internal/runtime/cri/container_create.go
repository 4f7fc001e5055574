package cri

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	cfs "github.com/containerd/continuity/fs"
	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/runtime/cri/spec"
	"github.com/proa-project/proa/internal/runtime/keeper"
	"github.com/proa-project/proa/internal/sys/beneath"
	"github.com/proa-project/proa/internal/sys/mounts"
	"github.com/proa-project/proa/internal/sys/trust"
)

// CreateContainer prepares a container's root file system and process. On failure, it rolls both back.
func (s *Service) CreateContainer(ctx context.Context, req *runtimeapi.CreateContainerRequest) (*runtimeapi.CreateContainerResponse, error) {
	if req.GetConfig().GetMetadata().GetName() == "" {
		return nil, newError(codes.InvalidArgument, "container config must include metadata with a name")
	}
	id := newID()
	sb, err := s.reserveContainer(req, id)
	if err != nil {
		return nil, err
	}
	defer sb.creating.Done()
	m := &containerCreation{s: s, id: id, sandbox: sb, config: proto.CloneOf(req.Config)}
	c, err := m.create(ctx)
	if err != nil {
		m.rollBack(ctx)
		s.release(containerName(sb.id, req.Config.Metadata))
		return nil, wrap(err, "create container %s", req.Config.Metadata.Name)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.addContainer(c)
	s.emit(runtimeapi.ContainerEventType_CONTAINER_CREATED_EVENT, id, sb)
	return &runtimeapi.CreateContainerResponse{ContainerId: id}, nil
}

// reserveContainer finds the sandbox, reserves the container's name and keeps the sandbox from being removed until the
// caller calls sandbox.creating.Done.
func (s *Service) reserveContainer(req *runtimeapi.CreateContainerRequest, id string) (*sandbox, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	sb := lookup(s.sandboxes, req.PodSandboxId)
	switch {
	case sb == nil:
		return nil, noSandbox(req.PodSandboxId)
	case sb.closing || !sb.ready():
		return nil, newError(codes.FailedPrecondition, "create container %s: pod sandbox %s is not ready", req.Config.Metadata.Name, sb.id)
	}
	if err := s.reserve(containerName(sb.id, req.Config.Metadata), id); err != nil {
		return nil, newError(codes.AlreadyExists, "create container: %w", err)
	}
	sb.creating.Add(1)
	return sb, nil
}

// containerCreation holds the state of one CreateContainer call.
type containerCreation struct {
	s       *Service
	id      string
	sandbox *sandbox
	config  *runtimeapi.ContainerConfig
	labels  spec.SELinuxLabels
	volumes []string
	exists  bool // the container was created earlier, and only its spec is needed
}

func (m *containerCreation) create(ctx context.Context) (*container, error) {
	s := m.s
	// Look up the handler again: it may have been reconfigured since the sandbox was created.
	runtime, err := s.ociRuntime(m.sandbox.record.Handler)
	if err != nil {
		return nil, err
	}
	if err := checkGVisorProfiles(runtime, m.config.GetLinux().GetSecurityContext()); err != nil {
		return nil, err
	}
	img, err := s.cfg.Images.Resolve(ctx, m.config.GetImage().GetImage())
	if err != nil {
		return nil, err
	}
	if m.labels, err = seLinuxLabels(m.sandbox.record.SELinuxLabel, m.config.GetLinux().GetSecurityContext().GetSelinuxOptions()); err != nil {
		return nil, err
	}
	rootfs, err := m.mountRootfs(ctx, img.ID)
	if err != nil {
		return nil, err
	}

	leave, err := s.creations.Enter(ctx, s.namespaceOf(m.sandbox), m.inputSize(img, rootfs))
	if err != nil {
		return nil, err
	}
	defer leave()

	in, err := m.input(ctx, img, rootfs)
	if err != nil {
		return nil, err
	}
	oci, err := spec.Build(in)
	if err != nil {
		return nil, err
	}
	if err := addCDIDevices(oci, m.config.CDIDevices, s.cdiDirs()...); err != nil {
		return nil, err
	}
	record := containerRecord{
		ID: m.id, SandboxID: m.sandbox.id, Config: m.config, ImageID: img.ID, ImageRef: img.Ref, ImageName: imageName(img, m.config),
		StopSignal: img.Config.Config.StopSignal, LogPath: m.logPath(), Cgroup: in.CgroupPath,
		Created: time.Now(), Process: oci.Process, Volumes: m.volumes,
	}
	reportInvalidSignal(ctx, record.StopSignal)
	if err := m.save(&record); err != nil {
		return nil, err
	}

	st, err := s.cfg.Keeper.Create(ctx, keeper.Container{
		ID: m.id, SandboxID: m.sandbox.id, Spec: oci, LogPath: record.LogPath,
		Stdin: m.config.Stdin, StdinOnce: m.config.StdinOnce, TTY: m.config.Tty, Runtime: runtime, Libcontainer: s.cfg.Libcontainer,
	})
	if err != nil {
		return nil, err
	}
	return newContainer(m.sandbox, record, st), nil
}

// save checks the limits, and writes the container's files. It removes the invocation from the record.
func (m *containerCreation) save(record *containerRecord) error {
	taken := record.takeInvocation()
	if err := m.s.reserveSpace(record); err != nil {
		return err
	}

	if err := m.makeLogDir(record.LogPath); err != nil {
		return err
	}
	if err := m.s.store.saveContainer(record); err != nil {
		return err
	}
	return m.s.store.saveInvocation(m.id, taken)
}

// rollBack undoes create. Anything that cannot be removed now, for example while the keeper (container supervisor) is
// down, is removed with the sandbox.
func (m *containerCreation) rollBack(ctx context.Context) {
	m.s.releaseSpace(m.sandbox.id, m.id)
	m.config = nil // an abandoned creation stays in memory

	cleanup, cancel := cleanupContext(ctx)
	defer cancel()
	if err := m.s.dropContainer(cleanup, m.id, m.volumes); err != nil {
		m.s.cfg.Log.Warn("Failed to remove a container whose creation failed", "container", m.id, "err", err)
		m.s.mu.Lock()
		defer m.s.mu.Unlock()
		m.sandbox.abandoned = append(m.sandbox.abandoned, m)
	}
}

func (m *containerCreation) snapshotOptions() SnapshotOptions {
	u := namespaceOptions(m.sandbox.config()).GetUsernsOptions()
	if u == nil || u.Mode != runtimeapi.NamespaceMode_POD {
		return SnapshotOptions{}
	}
	return SnapshotOptions{UIDMappings: u.Uids, GIDMappings: u.Gids}
}

func (m *containerCreation) logPath() string {
	dir := m.sandbox.config().LogDirectory
	if dir == "" || m.config.LogPath == "" {
		return ""
	}
	return filepath.Join(dir, m.config.LogPath)
}

func (m *containerCreation) makeLogDir(path string) error {
	if path == "" {
		return nil
	}
	return beneath.MakeLogDir(filepath.Dir(path))
}

// input gathers the input of spec.Build.
func (m *containerCreation) input(ctx context.Context, img Image, rootfs string) (spec.Input, error) {
	return m.gather(ctx, img, rootfs,
		m.machine, m.users, chownEtc, m.mounts, m.imageVolumes, m.devices, m.cgroupOptions, m.seccomp, m.appArmor, m.target)
}

func (m *containerCreation) gather(
	ctx context.Context, img Image, rootfs string, steps ...func(context.Context, *spec.Input) error,
) (spec.Input, error) {
	s, sb := m.s, m.sandbox
	s.mu.Lock()
	st := sb.status
	s.mu.Unlock()
	u := namespaceOptions(sb.config()).GetUsernsOptions()
	etc := s.store.etc(sb.id)
	in := spec.Input{
		Config: m.config, Pod: sb.config(), Host: s.host, Image: img.Config.Config,
		Rootfs: rootfs, CgroupPath: filepath.Join(s.cgroupParent(sb.config()), m.id), SELinux: m.labels,
		RecursiveReadOnly: s.supportsRecursiveReadOnly(sb.record.Handler),
		Sandbox: spec.Sandbox{
			ID: sb.id, NetNS: st.NetNS, IPCNS: st.IPCNS, UTSNS: st.UTSNS, PIDNS: st.PIDNS, UserNS: st.UserNS, Shm: st.Shm,
			UIDMappings: spec.IDMappings(u.GetUids()), GIDMappings: spec.IDMappings(u.GetGids()),
			ResolvConf: filepath.Join(etc, "resolv.conf"), Hostname: filepath.Join(etc, "hostname"), Hosts: filepath.Join(etc, "hosts"),
		},
	}
	for _, step := range steps {
		if err := step(ctx, &in); err != nil {
			return in, err
		}
	}
	return in, nil
}

func (m *containerCreation) users(_ context.Context, in *spec.Input) (err error) {
	if in.Passwd, err = readRootfsFile(in.Rootfs, "/etc/passwd"); err != nil {
		return err
	}
	in.Group, err = readRootfsFile(in.Rootfs, "/etc/group")
	return err
}

// chownEtc makes the root user of the pod's user namespace the owner of the pod's /etc files. It is a fallback for
// kernels that do not support idmapped tmpfs mounts, and for a StateDir on overlayfs, as when proa runs in a container.
func chownEtc(_ context.Context, in *spec.Input) error {
	sb := &in.Sandbox
	if len(sb.UIDMappings) == 0 {
		return nil
	}
	var dir unix.Statfs_t
	if err := unix.Statfs(filepath.Dir(sb.Hostname), &dir); err != nil {
		return fmt.Errorf("stat the pod's /etc files: %w", err)
	}
	if handlerFeatures().UserNamespaces && dir.Type != unix.OVERLAYFS_SUPER_MAGIC {
		return nil
	}
	sb.EtcChowned = true
	uid, gid := hostRoot(sb.UIDMappings), hostRoot(sb.GIDMappings)
	return errors.Join(os.Lchown(sb.ResolvConf, uid, gid), os.Lchown(sb.Hostname, uid, gid), os.Lchown(sb.Hosts, uid, gid))
}

func (m *containerCreation) mounts(ctx context.Context, in *spec.Input) error {
	for i, mount := range m.config.Mounts {
		source, err := m.source(ctx, i, mount)
		if err == nil && mount.SelinuxRelabel {
			err = relabel(source, m.labels.Mount)
		}
		if err != nil {
			return err
		}
		in.Mounts = append(in.Mounts, source)
	}
	return nil
}

// source returns the source directory of a bind mount. For a host path, it resolves symbolic links. For an image
// volume, it mounts the image and returns a path inside that mount.
func (m *containerCreation) source(ctx context.Context, n int, mount *runtimeapi.Mount) (string, error) {
	if mount.Image.GetImage() != "" {
		if mount.HostPath != "" {
			return "", newError(codes.InvalidArgument, "mount %s: host path and image are mutually exclusive", mount.ContainerPath)
		}
		if !mount.Readonly {
			return "", newError(codes.InvalidArgument, "mount %s: an image volume must be read-only", mount.ContainerPath)
		}
		key, dir, err := m.mountVolume(ctx, n, mount)
		if key != "" {
			m.volumes = append(m.volumes, key)
		}
		return dir, err
	}
	source, err := filepath.EvalSymlinks(mount.HostPath)
	if err != nil {
		return "", newError(codes.InvalidArgument, "mount %s: host path %q: %w", mount.ContainerPath, mount.HostPath, err)
	}
	if mount.Propagation == runtimeapi.MountPropagation_PROPAGATION_PRIVATE {
		return source, nil
	}
	on, err := mounts.Containing(source)
	if err != nil {
		return "", err
	}
	slave := mount.Propagation == runtimeapi.MountPropagation_PROPAGATION_HOST_TO_CONTAINER
	if !mounts.Propagates(on, slave) {
		return "", newError(codes.InvalidArgument, "mount %s: path %q is mounted on %q but it is not a shared mount", mount.ContainerPath, mount.HostPath, on.Mountpoint)
	}
	return source, nil
}

// imageVolumes creates a directory for each volume that the image declares and copies the image's files into it, unless
// something else is mounted at that path.
func (m *containerCreation) imageVolumes(_ context.Context, in *spec.Input) error {
	if n := len(in.Image.Volumes); n > maxImageVolumes {
		return newError(codes.InvalidArgument, "the image declares %d volumes, more than the limit of %d", n, maxImageVolumes)
	}

	in.Volumes = map[string]string{}
	for n, at := range slices.Sorted(maps.Keys(in.Image.Volumes)) {
		path := filepath.Join("/", at)
		if slices.ContainsFunc(m.config.Mounts, func(own *runtimeapi.Mount) bool { return filepath.Join("/", own.ContainerPath) == path }) {
			continue
		}
		dir, err := m.s.cfg.Images.MakeVolume(m.id, strconv.Itoa(n))
		if err == nil && !m.exists {
			err = m.fillVolume(dir, in, path)
		}
		if err != nil {
			return fmt.Errorf("volume %s of the image: %w", at, err)
		}
		in.Volumes[path] = dir
	}
	return nil
}

// fillVolume copies the image's files at path into the volume directory dir, preserving ownership. If the image lacks
// that path, dir stays empty and is owned by the container's root user.
func (m *containerCreation) fillVolume(dir string, in *spec.Input, path string) error {
	source, err := beneath.ResolveStatic(in.Rootfs, path)
	if err != nil {
		return err
	}
	if _, err = os.Stat(source); errors.Is(err, fs.ErrNotExist) {
		err = os.Chown(dir, hostRoot(in.Sandbox.UIDMappings), hostRoot(in.Sandbox.GIDMappings))
	} else {
		err = cfs.CopyDir(dir, source, cfs.WithXAttrExclude("security.selinux"))
	}
	if err != nil {
		return err
	}
	return relabel(dir, m.labels.Mount)
}

// hostRoot returns the host ID that root (ID 0) in the container maps to.
func hostRoot(mappings []specs.LinuxIDMapping) int {
	for _, m := range mappings {
		if m.ContainerID == 0 {
			return int(m.HostID)
		}
	}
	return 0
}

func (m *containerCreation) devices(_ context.Context, in *spec.Input) (err error) {
	if m.config.GetLinux().GetSecurityContext().GetPrivileged() {
		if in.Host.Devices, err = hostDevices(); err != nil {
			return fmt.Errorf("list host devices: %w", err)
		}
	}
	in.DeviceOwnership = m.s.cfg.DeviceOwnership
	for _, d := range m.config.Devices {
		found, err := devicesAt(d.HostPath)
		if err != nil {
			return newError(codes.InvalidArgument, "device %s: %w", d.HostPath, err)
		}
		in.Devices = append(in.Devices, found)
	}
	return nil
}

func (m *containerCreation) cgroupOptions(_ context.Context, in *spec.Input) error {
	if !in.Host.CgroupV2 || !m.config.GetLinux().GetSecurityContext().GetPrivileged() {
		return nil
	}
	cgroups, err := mounts.Containing("/sys/fs/cgroup")
	if err != nil {
		return err
	}
	in.Host.CgroupOptions = superblockOptions(cgroups)
	return nil
}

func (m *containerCreation) seccomp(_ context.Context, in *spec.Input) error {
	p := spec.SeccompProfile(m.config)
	if p.ProfileType != runtimeapi.SecurityProfile_Localhost {
		return nil
	}
	data, err := trust.ReadFile(p.LocalhostRef)
	if err != nil {
		return newError(codes.InvalidArgument, "cannot load seccomp profile %q: %w", p.LocalhostRef, err)
	}
	in.Seccomp = &specs.LinuxSeccomp{}
	if err := json.Unmarshal(data, in.Seccomp); err != nil {
		return newError(codes.InvalidArgument, "decoding seccomp profile %q failed: %w", p.LocalhostRef, err)
	}
	return nil
}

// target finds the process whose PID namespace the container joins. The target must be in the same pod.
func (m *containerCreation) target(_ context.Context, in *spec.Input) error {
	ns := m.config.GetLinux().GetSecurityContext().GetNamespaceOptions()
	if ns.GetPid() != runtimeapi.NamespaceMode_TARGET {
		return nil
	}
	m.s.mu.Lock()
	defer m.s.mu.Unlock()
	c := m.sandbox.containers[ns.TargetId]
	if c == nil {
		return newError(codes.InvalidArgument, "target container %q is not in this pod", ns.TargetId)
	}
	in.TargetPID = c.status.PID
	return nil
}
