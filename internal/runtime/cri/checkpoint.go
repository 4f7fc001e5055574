package cri

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/opencontainers/runtime-spec/specs-go"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/kube/saturate"
	"github.com/proa-project/proa/internal/runtime/cri/spec"
	"github.com/proa-project/proa/internal/runtime/keeper"
	"github.com/proa-project/proa/internal/sys/beneath"
	"github.com/proa-project/proa/internal/sys/diskspace"
	"github.com/proa-project/proa/internal/sys/fspath"
)

// CheckpointContainer writes a running container's processes, writable layer and log to a tar archive with containerd's
// layout. The container keeps running. The archive appears only when it is complete.
func (s *Service) CheckpointContainer(
	ctx context.Context, req *runtimeapi.CheckpointContainerRequest,
) (*runtimeapi.CheckpointContainerResponse, error) {
	c := s.container(req.ContainerId)
	switch {
	case c == nil:
		return nil, noContainer(req.ContainerId)
	case !filepath.IsAbs(req.Location):
		return nil, newError(codes.InvalidArgument, "the location of a checkpoint must be an absolute path, not %q", req.Location)
	case req.Timeout > 0:
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, saturate.Seconds(req.Timeout))
		defer cancel()
	}

	c.op.Lock()
	defer c.op.Unlock()
	if st, _ := s.snapshot(c); st.State != keeper.Running {
		return nil, newError(codes.FailedPrecondition, "container %s is %s, but only running containers can be checkpointed", c.id, st.State)
	}
	if err := s.checkpoint(ctx, c, req.Location); err != nil {
		return nil, wrap(err, "checkpoint container %s", c.id)
	}
	return &runtimeapi.CheckpointContainerResponse{}, nil
}

func (s *Service) checkpoint(ctx context.Context, c *container, location string) error {
	// The archive is opened first, so that a wrong location does not freeze the container.
	archive, err := createUnnamed(filepath.Dir(location))
	if err != nil {
		return err
	}
	defer archive.Close()

	dir, err := s.store.makeCheckpointDir()
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()

	reserve := s.cfg.Reserve()
	if err := s.checkRoomForMemory(ctx, c, dir, reserve); err != nil {
		return err
	}
	if err := s.cfg.Keeper.Checkpoint(ctx, c.id, dir); err != nil {
		return err
	}
	err = reserve.During(ctx, dir, func(ctx context.Context) error { return s.addContainerFiles(ctx, c, dir) })
	if err != nil {
		return err
	}

	if err := writeLayer(ctx, reserve.Guard(archive, archive), dir, ""); err != nil {
		return err
	}
	return publish(archive, location)
}

// checkRoomForMemory returns an error if CRIU, which cannot be stopped, may fill the disk.
func (s *Service) checkRoomForMemory(ctx context.Context, c *container, dir string, reserve diskspace.Reserve) error {
	stats, err := s.cfg.Keeper.Stats(ctx, c.id)
	if err != nil || len(stats) == 0 {
		return err
	}
	disk, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer disk.Close()

	// Shared memory counts as cache, so the whole usage is the only upper bound.
	return reserve.On(disk).Check(int64(stats[0].Memory.Usage + stats[0].Memory.Swap))
}

// addContainerFiles writes everything that an archive has besides CRIU's files.
func (s *Service) addContainerFiles(ctx context.Context, c *container, dir string) error {
	s.mu.Lock()
	record, status, pid := c.record, c.cri(), c.status.PID
	s.mu.Unlock()

	creation := &containerCreation{s: s, id: c.id, sandbox: c.sandbox, config: proto.CloneOf(record.Config), exists: true}
	oci, err := creation.rebuildSpec(ctx, record)
	if err != nil {
		return fmt.Errorf("OCI spec: %w", err)
	}
	layer, err := creation.writableLayer(ctx, record.ImageID)
	if err != nil {
		return err
	}

	// These are the names and fields that checkpointctl reads.
	config := map[string]any{
		"id": c.id, "name": record.Config.Metadata.Name + "_" + podName(c.sandbox.config().Metadata), "runtime": RuntimeName,
		"rootfsImage": record.ImageName, "rootfsImageName": record.ImageName, "rootfsImageRef": record.ImageRef,
		"createdTime": record.Created, "checkpointedTime": time.Now(),
	}
	state := map[string]any{"Pid": pid, "CreatedAt": status.CreatedAt, "StartedAt": status.StartedAt}

	return errors.Join(
		writeFile(dir, "spec.dump", asJSON(oci)),
		writeFile(dir, "config.dump", asJSON(config)),
		writeFile(dir, "status.dump", asJSON(status)),
		writeFile(dir, "status", asJSON(state)),
		writeFile(dir, "rootfs-diff.tar", func(w io.Writer) error { return writeLayer(ctx, w, layer, s.rootfs(c.id)) }),
		writeFile(dir, "container.log", func(w io.Writer) error { return copyLog(w, record.LogPath) }),
	)
}

// rebuildSpec returns the OCI spec of an existing container, which is too large to keep for each.
func (m *containerCreation) rebuildSpec(ctx context.Context, record containerRecord) (*specs.Spec, error) {
	invoked, err := m.s.store.loadInvocation(m.id)
	if err != nil {
		return nil, err
	}
	m.config.Command = invoked.Args

	img, err := m.s.cfg.Images.Resolve(ctx, record.ImageID)
	if err != nil {
		return nil, err
	}
	in, err := m.gather(ctx, img, m.s.rootfs(m.id), m.machine, m.users, m.imageVolumes, m.devices, m.cgroupOptions, m.seccomp, m.target)
	if err != nil {
		return nil, err
	}
	oci, err := spec.Build(in)
	if err != nil {
		return nil, err
	}
	oci.Process = invoked.process(*record.Process)
	return oci, nil
}

func writeFile(dir, name string, write func(io.Writer) error) error {
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(write(f), f.Close()); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}

func asJSON(v any) func(io.Writer) error {
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(v) }
}

func copyLog(w io.Writer, path string) error {
	if path == "" {
		return nil
	}
	log, err := beneath.OpenLog(path)
	if err != nil {
		return fspath.IgnoreNotExist(err) // it is being rotated
	}
	defer log.Close()

	info, err := log.Stat()
	if err == nil {
		_, err = io.Copy(w, io.LimitReader(log, info.Size())) // the container keeps writing
	}
	return err
}
