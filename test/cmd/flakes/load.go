package main

import (
	"context"
	cryptorand "crypto/rand"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

// The load comes in bursts of random length, because a steady one would slow all of a test's goroutines alike.
const (
	longestBurst = 2 * time.Second
	longestPause = time.Second
)

// busyLoad is the load average per CPU from which the tests are competition enough for each other.
const busyLoad = 2

// compete keeps every CPU and the disk of the temporary directory busy, in goroutines of the group, until ctx is canceled.
func compete(ctx context.Context, group *errgroup.Group) {
	for range runtime.NumCPU() {
		group.Go(func() error { return inBursts(ctx, spinUnlessBusy) })
	}
	group.Go(func() error {
		if err := writeAndSync(ctx); err != nil {
			return fmt.Errorf("compete for the disk: %w", err)
		}
		return nil
	})
}

// spinUnlessBusy returns immediately, so that its caller spins, unless the host is busy.
func spinUnlessBusy() error {
	var info unix.Sysinfo_t
	if err := unix.Sysinfo(&info); err != nil {
		return fmt.Errorf("read the load average: %w", err)
	}
	if int(info.Loads[0]>>unix.SI_LOAD_SHIFT) >= busyLoad*runtime.NumCPU() {
		time.Sleep(longestPause)
	}
	return nil
}

// writeAndSync keeps overwriting one file, so that the tests' own syncs have to wait.
func writeAndSync(ctx context.Context) error {
	file, err := os.CreateTemp("", "proa-flakes-")
	if err != nil {
		return err
	}
	defer file.Close()
	if err := os.Remove(file.Name()); err != nil {
		return err
	}

	data := make([]byte, 32<<20)
	_, _ = cryptorand.Read(data) // never fails
	return inBursts(ctx, func() error {
		if _, err := file.WriteAt(data, 0); err != nil {
			return err
		}
		return file.Sync()
	})
}

// inBursts alternates between calling work in a busy loop and pausing, until ctx is canceled or work fails.
func inBursts(ctx context.Context, work func() error) error {
	for ctx.Err() == nil {
		for end := time.Now().Add(rand.N(longestBurst)); time.Now().Before(end); {
			if err := work(); err != nil {
				return err
			}
		}
		time.Sleep(rand.N(longestPause))
	}
	return nil
}
