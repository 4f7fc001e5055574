package restic

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	mathrand "math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/restic/chunker"
	"golang.org/x/crypto/scrypt"
)

// Files is the storage of a repository. Names have slashes. It must be safe for concurrent use.
type Files interface {
	// Put stores a file durably. A file is never seen incomplete. Put must not keep data. If the storage is full, its
	// error matches syscall.ENOSPC.
	Put(ctx context.Context, name string, data []byte) error
	// Get returns a part of a file, which ends early if the file does, or with length 0 all of it. Its errors match
	// fs.ErrNotExist and fs.ErrPermission. S3 reports the latter for a missing file unless all of a bucket may be listed.
	Get(ctx context.Context, name string, offset, length int64) ([]byte, error)
	// List returns the sizes of the files at any depth below a directory, by their base names.
	List(ctx context.Context, dir string) (map[string]int64, error)
	// Remove deletes a file, if it exists.
	Remove(ctx context.Context, name string) error
}

// MaxFile limits what Files.Get returns, in bytes. A larger file counts as damaged.
const MaxFile = 2 << 30

const (
	configName                                          = "config"
	keysDir, packsDir, indexDir, snapshotsDir, locksDir = "keys", "data", "index", "snapshots", "locks"
)

func nameOf(dir string, id ID) string {
	if dir == packsDir {
		return dir + "/" + id.String()[:2] + "/" + id.String()
	}
	return dir + "/" + id.String()
}

// maxRequests limits the concurrent requests of one operation.
const maxRequests = 6

// Repository is an open repository. Call LoadIndex before any method that concerns blobs.
type Repository struct {
	// Reloads makes reads follow the chunks that another process moves. It must not be set if this one writes.
	Reloads bool
	// MaxTree, if set, lowers the limit of a tree, in bytes.
	MaxTree int

	files    Files
	password string
	key      key
	encoder  *zstd.Encoder
	decoder  *zstd.Decoder
	uploaded atomic.Int64
	maxBatch int // if set, it lowers maxCondemned

	mu sync.Mutex
	index
	trees     treeCache
	snapshots map[ID]Snapshot // those that have been read
}

// NewPassword returns a password for a new repository. Open accepts no other kind, because it does not stretch it.
func NewPassword() string { return rand.Text() + rand.Text() }

// Open returns the repository in files, which need not exist yet. It makes no request.
func Open(files Files, password string) *Repository {
	r := &Repository{files: files, password: password, key: key(derive(password, "master key", len(key{})))}
	r.snapshots = map[ID]Snapshot{}
	// The options are valid. Without streams, neither has to be closed.
	r.encoder, _ = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderCRC(false),
		zstd.WithWindowSize(512<<10), zstd.WithEncoderConcurrency(workers()))
	r.decoder, _ = zstd.NewReader(nil, zstd.WithDecoderConcurrency(workers()))
	return r
}

// workers is how many goroutines compress or decompress. They compete with the pods.
func workers() int { return min(runtime.GOMAXPROCS(0), 4) }

// Uploaded returns how many bytes this Repository has stored.
func (r *Repository) Uploaded() int64 { return r.uploaded.Load() }

// Polynomial returns the parameter with which files are cut into chunks.
func (r *Repository) Polynomial() (chunker.Pol, error) {
	return chunker.DerivePolynomial(mathrand.NewChaCha8([32]byte(derive(r.password, "polynomial", 32))))
}

// Init writes the files with which restic opens the repository, unless they are intact. It fails if it cannot read.
func (r *Repository) Init(ctx context.Context) error {
	if _, err := r.get(ctx, configName); isLost(err) || errors.Is(err, fs.ErrPermission) {
		if err := r.writeConfig(ctx); err != nil {
			return err
		}
	} else if err != nil {
		return err
	}

	keys, err := r.list(ctx, keysDir)
	if err != nil {
		return err
	}
	for id := range keys {
		data, err := r.files.Get(ctx, nameOf(keysDir, id), 0, 0)
		if err != nil || Hash(data) == id {
			return err
		}
		if err := r.files.Remove(ctx, nameOf(keysDir, id)); err != nil {
			return err
		}
	}
	return r.writeKey(ctx)
}

func (r *Repository) writeConfig(ctx context.Context) error {
	polynomial, err := r.Polynomial()
	if err != nil {
		return err
	}
	config, err := json.Marshal(map[string]any{"version": 2, "id": ID(derive(r.password, "ID", len(ID{}))), "chunker_polynomial": polynomial})
	if err != nil {
		return err
	}
	if err := r.put(ctx, configName, r.key.seal(nil, config)); err != nil {
		return err
	}
	_, err = r.get(ctx, configName)
	return err
}

func (r *Repository) writeKey(ctx context.Context) error {
	const cost, blockSize = 1024, 8 // low, because the password is random
	salt := make([]byte, 64)
	_, _ = rand.Read(salt) // it never fails
	userKey, err := scrypt.Key([]byte(r.password), salt, cost, blockSize, 1, len(key{}))
	if err != nil {
		return err
	}

	master, err := json.Marshal(map[string]any{"encrypt": r.key[:32], "mac": map[string][]byte{"k": r.key[32:48], "r": r.key[48:]}})
	if err != nil {
		return err
	}
	file, err := json.Marshal(map[string]any{
		"created": time.Now(), "username": "proa", "kdf": "scrypt", "N": cost, "r": blockSize, "p": 1,
		"salt": salt, "data": (*key)(userKey).seal(nil, master),
	})
	if err != nil {
		return err
	}
	return r.put(ctx, nameOf(keysDir, Hash(file)), file)
}

func (r *Repository) put(ctx context.Context, name string, data []byte) error {
	r.uploaded.Add(int64(len(data)))
	return r.files.Put(ctx, name, data)
}

// get returns the plaintext of a file that is not a pack.
func (r *Repository) get(ctx context.Context, name string) ([]byte, error) {
	sealed, err := r.files.Get(ctx, name, 0, 0)
	if err != nil {
		return nil, err
	}
	plain, err := r.key.open(sealed)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return plain, nil
}

// list returns the sizes of the files in a directory. It ignores those whose names are no IDs.
func (r *Repository) list(ctx context.Context, dir string) (map[ID]int64, error) {
	files, err := r.files.List(ctx, dir)
	return byID(files), err
}

func byID(files map[string]int64) map[ID]int64 {
	sizes := map[ID]int64{}
	for name, size := range files {
		var id ID
		if id.UnmarshalText([]byte(name)) == nil && id.String() == name {
			sizes[id] = size
		}
	}
	return sizes
}

// compressedJSON is the first byte of a file whose remainder is JSON that zstd has compressed.
const compressedJSON = 2

func (r *Repository) saveJSON(ctx context.Context, dir string, value any) (ID, error) {
	text, err := json.Marshal(value)
	if err != nil {
		return ID{}, err
	}
	sealed := r.key.seal(nil, r.encoder.EncodeAll(text, []byte{compressedJSON}))
	id := Hash(sealed)
	return id, r.put(ctx, nameOf(dir, id), sealed)
}

func (r *Repository) loadJSON(ctx context.Context, dir string, id ID, into any) error {
	sealed, err := r.files.Get(ctx, nameOf(dir, id), 0, 0)
	if err != nil {
		return err
	}
	if Hash(sealed) != id {
		return fmt.Errorf("%s: %w", nameOf(dir, id), ErrDamaged)
	}

	text, err := r.key.open(sealed)
	if len(text) > 0 && text[0] == compressedJSON {
		text, err = r.decoder.DecodeAll(text[1:], nil)
	}
	if err == nil {
		err = json.Unmarshal(text, into)
	}
	if err != nil {
		return fmt.Errorf("%s: %w: %w", nameOf(dir, id), ErrDamaged, err)
	}
	return nil
}
