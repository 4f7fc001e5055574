package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/proa-project/proa/test/lib/cluster"
)

// moves compares moving a claim to another node with rsync.
func (b *bench) moves(ctx context.Context) (results []Result, err error) {
	code, err := os.ReadFile(b.cluster.Binary)
	if err != nil {
		return nil, err
	}
	for i, input := range []backupInput{
		{name: "100,000 small files", fill: func(dir string) error { return writeSmallFiles(dir, code, 100_000) }},
		{name: "a 1 GB database", fill: func(dir string) error { return command("sqlite3", filepath.Join(dir, "db"), databaseScript)(ctx) }},
	} {
		result, err := compareMoves(ctx, filepath.Join(filepath.Dir(b.cluster.Data), fmt.Sprint("move-", i)), input)
		if err != nil {
			return results, err
		}
		results = append(results, result.within(0.5))
	}
	return results, nil
}

// compareMoves uses a new cluster in dir. Each round moves the data back to where it was before the previous one.
func compareMoves(ctx context.Context, dir string, input backupInput) (_ Result, err error) {
	c, err := cluster.New(dir)
	if err != nil {
		return Result{}, err
	}
	defer func() { err = errors.Join(err, c.Down(context.WithoutCancel(ctx), true)) }()
	volume, err := startVolumePod(ctx, c, dir)
	if err != nil {
		return Result{}, err
	}
	server, err := c.Kubectl(ctx, "get", "pod", "data", "-o", "jsonpath={.spec.nodeName}")
	if err != nil {
		return Result{}, err
	}

	own := &bench{cluster: c}
	nodes := [2]string{strings.TrimSpace(server), "other"}
	dirs := [2]string{filepath.Join(dir, "rsync-1"), filepath.Join(dir, "rsync-2")}
	for _, prepare := range []step{
		func(context.Context) error { return input.fill(volume) },
		command("cp", "-a", volume, dirs[0]),
		func(ctx context.Context) error {
			_, err := c.Kubectl(ctx, "delete", "pod", "data")
			return err
		},
		own.proa("node", "add", nodes[1]),
	} {
		if err := prepare(ctx); err != nil {
			return Result{}, err
		}
	}

	move := func(ctx context.Context) error {
		nodes[0], nodes[1] = nodes[1], nodes[0]
		return own.proa("volume", "move", "default/data", "--to", nodes[0])(ctx)
	}
	rsync := func(ctx context.Context) error {
		dirs[0], dirs[1] = dirs[1], dirs[0]
		const script = `for pass in ahead last; do rsync -aHAXS --delete --no-whole-file "$1/" "$0"; sync -f "$0"; done; rm -r "$1"`
		return command("sh", "-ec", script, dirs[0], dirs[1])(ctx)
	}
	return race(ctx, "move of "+input.name, raceRounds, entrant{run: move}, entrant{name: "rsync", run: rsync})
}
