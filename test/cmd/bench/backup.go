package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/proa-project/proa/test/lib/cluster"
)

// volumePod takes the image. Its volume is in use, so a backup must show that its copy is from one moment.
const volumePod = `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: data}
spec:
  terminationGracePeriodSeconds: 0
  containers: [{name: c, image: %s, command: [sleep, "86400"], volumeMounts: [{name: data, mountPath: /data}]}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
`

// databaseScript makes an SQLite database of 1 GB, which zstd compresses to about a third.
const databaseScript = `PRAGMA journal_mode = OFF;
CREATE TABLE orders (id INTEGER PRIMARY KEY, token TEXT, document TEXT);
INSERT INTO orders SELECT value, hex(randomblob(48)), json_object(
  'customer', abs(random() % 100000), 'email', printf('user%d@example.com', abs(random() % 100000)),
  'created', datetime(1700000000 + 7 * value, 'unixepoch'), 'amount', abs(random() % 100000) / 100.0,
  'status', 'shipped', 'note', 'Leave the parcel at the front desk if nobody answers.')
FROM generate_series(1, 3400000);`

// backupInput is the content of a volume.
type backupInput struct {
	name string
	fill func(dir string) error
	// change changes 1 % of it, and busy, if set, is a script that keeps changing it in the pod.
	change func(ctx context.Context, dir string, round int) error
	busy   string
}

func (b *bench) backupInputs(ctx context.Context) ([]backupInput, error) {
	code, err := os.ReadFile(b.cluster.Binary)
	database := func(dir string) error { return command("sqlite3", filepath.Join(dir, "db"), databaseScript)(ctx) }
	return []backupInput{
		{name: "1,000 small files", fill: func(dir string) error { return writeSmallFiles(dir, code, 1000) }},
		{name: "100,000 small files", fill: func(dir string) error { return writeSmallFiles(dir, code, 100_000) }, change: changeSmallFiles},
		{name: "a 1 GB database", fill: database, change: changeDatabase, busy: busyDatabase},
	}, err
}

// benchVolume is an input in a volume of a dedicated cluster.
type benchVolume struct {
	backupInput
	cluster     *cluster.Cluster
	dir, volume string
}

// onVolumes measures each input in a new cluster. It deletes no restored files between rounds, because that slows down
// the next creates on ext4.
func (b *bench) onVolumes(ctx context.Context, inputs []backupInput, measure func(benchVolume) ([]Result, error)) (all []Result, _ error) {
	on := func(input backupInput) (_ []Result, err error) {
		v := benchVolume{backupInput: input}
		if v.dir, err = os.MkdirTemp(filepath.Dir(b.cluster.Data), "backup-"); err != nil {
			return nil, err
		}
		if v.cluster, err = cluster.New(v.dir); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, v.cluster.Down(context.WithoutCancel(ctx), true)) }()
		if v.volume, err = startVolumePod(ctx, v.cluster, v.dir); err != nil {
			return nil, err
		}
		if err := input.fill(v.volume); err != nil {
			return nil, err
		}
		return measure(v)
	}

	for _, input := range inputs {
		results, err := on(input)
		all = append(all, results...)
		if err != nil {
			return all, fmt.Errorf("%s: %w", input.name, err)
		}
	}
	return all, nil
}

// backups compares backups and restores of one volume with restic's.
func (b *bench) backups(ctx context.Context) ([]Result, error) {
	inputs, err := b.backupInputs(ctx)
	if err != nil {
		return nil, err
	}
	return b.onVolumes(ctx, inputs, func(v benchVolume) ([]Result, error) { return v.compareBackups(ctx) })
}

// writeSmallFiles writes pieces of code, of 256 bytes to 8 KiB, 100 per directory.
func writeSmallFiles(dir string, code []byte, count int) error {
	random := rand.New(rand.NewPCG(1, 1))
	for i := range count {
		parent := filepath.Join(dir, fmt.Sprint(i/100))
		length := int(math.Exp2(8 + 5*random.Float64()))
		body := code[random.IntN(len(code)-length):][:length]
		if err := errors.Join(os.MkdirAll(parent, 0o755), os.WriteFile(filepath.Join(parent, fmt.Sprint(i)), body, 0o644)); err != nil {
			return err
		}
	}
	return nil
}

func (v benchVolume) compareBackups(ctx context.Context) ([]Result, error) {
	own := &bench{cluster: v.cluster}
	file := filepath.Join(v.dir, "backup.tar.zst")
	restic := resticIn(v.repository())
	newRepository := func(ctx context.Context) error { return errors.Join(os.RemoveAll(v.repository()), restic("init")(ctx)) }
	backup, err := race(ctx, "backup of "+v.name, raceRounds,
		entrant{before: command("rm", "-f", file), run: own.proa("backup", file)},
		entrant{name: "restic", before: newRepository, run: restic("backup", v.volume)})
	if err != nil {
		return nil, err
	}

	results := []Result{backup.within(1)}
	if err := v.cluster.Down(ctx, false); err != nil {
		return results, err
	}
	restore, err := race(ctx, "restore of "+v.name, raceRounds,
		entrant{run: own.proa("restore", file)},
		entrant{name: "restic", run: restoreElsewhere(restic, v.dir)})
	if err == nil {
		results = append(results, restore.within(1))
	}
	return results, err
}

func resticArgs(repository string, args ...string) []string {
	return append([]string{"--quiet", "--no-cache", "--repo", repository, "--password-command", "echo bench"}, args...)
}

// resticIn returns a function that makes steps of restic's arguments.
func resticIn(repository string) func(args ...string) step {
	return func(args ...string) step { return command("restic", resticArgs(repository, args...)...) }
}

func restoreElsewhere(restic func(args ...string) step, dir string) step {
	return func(ctx context.Context) error {
		target, err := os.MkdirTemp(dir, "restored")
		if err != nil {
			return err
		}
		return restic("restore", "latest", "--target", target)(ctx)
	}
}

// startVolumePod starts the cluster and volumePod, and returns the volume's directory.
func startVolumePod(ctx context.Context, c *cluster.Cluster, dir string) (string, error) {
	if err := errors.Join(c.Up(ctx), importImage(ctx, c, dir)); err != nil {
		return "", err
	}
	if _, err := c.Apply(ctx, fmt.Sprintf(volumePod, image)); err != nil {
		return "", err
	}
	if _, err := c.Kubectl(ctx, "wait", "--for=condition=Ready", "pod/data"); err != nil {
		return "", err
	}
	return c.Kubectl(ctx, "get", "pv", "-o", "jsonpath={.items[0].spec.local.path}{.items[0].spec.hostPath.path}")
}
