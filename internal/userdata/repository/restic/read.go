package restic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"golang.org/x/sync/errgroup"
)

// errMissing means that no pack is known to have a blob.
var errMissing = fmt.Errorf("%w: a chunk is missing", ErrDamaged)

// placed is a blob with its pack.
type placed struct {
	entry
	pack pack
}

func (r *Repository) locate(k kind, id ID) (placed, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	l := r.blobs[k][id]
	if l.pack == 0 {
		return placed{}, errMissing
	}
	return placed{l.entry(k, id), r.packs[l.pack]}, nil
}

// decrypt returns a blob as it was before its encryption, given a part of its pack that begins at offset.
func (r *Repository) decrypt(b placed, part []byte, offset int64) ([]byte, error) {
	return r.decryptTo(nil, b, part, offset)
}

func (r *Repository) decryptTo(dst []byte, b placed, part []byte, offset int64) ([]byte, error) {
	if b.end()-offset > int64(len(part)) {
		return nil, r.suspect(b)
	}
	encoded, err := r.key.openTo(dst, part[int64(b.Offset)-offset:b.end()-offset])
	if err != nil {
		return nil, r.suspect(b)
	}
	return encoded, nil
}

// decodeMargin is the spare capacity, in bytes, with which the decompressor takes its fast path.
const decodeMargin = 64

// room returns the capacity that decodeTo needs for a blob.
func (b placed) room() int64 { return max(b.plainSize(), 0) + decodeMargin }

// decode is like decrypt, but returns the verified plaintext.
func (r *Repository) decode(b placed, part []byte, offset int64) ([]byte, error) {
	return r.decodeTo(make([]byte, 0, b.room()), b, part, offset)
}

// decodeTo is like decode, but uses the capacity of dst, which must be empty.
func (r *Repository) decodeTo(dst []byte, b placed, part []byte, offset int64) (plain []byte, err error) {
	if b.Plain == 0 {
		plain, err = r.decryptTo(dst, b, part, offset)
	} else {
		buffer := scratch.Get().(*[]byte)
		defer scratch.Put(buffer)
		if *buffer, err = r.decryptTo((*buffer)[:0], b, part, offset); err == nil {
			plain, err = r.decoder.DecodeAll(*buffer, dst)
		}
	}
	if err != nil || Hash(plain) != b.ID {
		return nil, r.suspect(b)
	}
	return plain, nil
}

// suspect forgets a damaged blob, so that a Writer stores it again, and returns an error.
func (r *Repository) suspect(b placed) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.suspects[b.pack.id] = true
	delete(r.blobs[b.Kind], b.ID)
	return fmt.Errorf("%s: %w", nameOf(packsDir, b.pack.id), ErrDamaged)
}

// followingPrunes repeats a read whose pack has been deleted. A reader may be unable to lock the repository.
func (r *Repository) followingPrunes(ctx context.Context, read func() error) error {
	err := read()
	for attempts := 3; errors.Is(err, fs.ErrNotExist) && r.Reloads && attempts > 0; attempts-- {
		if err = r.LoadIndex(ctx, nil); err == nil {
			err = read()
		}
	}
	return err
}

// A request covers chunks of one pack that are up to maxGap bytes apart, and at most about maxSpan bytes.
const maxGap, maxSpan = 128 << 10, 2 << 20

// Chunks returns the content of chunks. It reads those that are close together with one request.
func (r *Repository) Chunks(ctx context.Context, ids []ID) (map[ID][]byte, error) {
	return r.ChunksIn(ctx, new([]byte), ids)
}

// ChunksIn is like Chunks, but keeps the content in a buffer, which it enlarges if necessary.
func (r *Repository) ChunksIn(ctx context.Context, buffer *[]byte, ids []ID) (chunks map[ID][]byte, err error) {
	err = r.followingPrunes(ctx, func() (err error) {
		chunks, err = r.readChunks(ctx, buffer, ids)
		return err
	})
	return chunks, err
}

func (r *Repository) readChunks(ctx context.Context, buffer *[]byte, ids []ID) (map[ID][]byte, error) {
	blobs := make([]placed, len(ids))
	for i, id := range ids {
		var err error
		if blobs[i], err = r.locate(dataBlob, id); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(blobs, func(a, b placed) int {
		return cmp.Or(compareIDs(a.pack.id, b.pack.id), cmp.Compare(a.Offset, b.Offset))
	})
	blobs = slices.Compact(blobs)

	plain := divide(buffer, blobs)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxRequests)
	for first := 0; first < len(blobs); {
		start, end := first, first+spanLength(blobs[first:])
		group.Go(func() error { return r.readSpan(ctx, blobs[start:end], plain[start:end]) })
		first = end
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}

	chunks := make(map[ID][]byte, len(blobs))
	for i, b := range blobs {
		chunks[b.ID] = plain[i]
	}
	return chunks, nil
}

// divide returns for each blob an empty part of the buffer, with room for it.
func divide(buffer *[]byte, blobs []placed) [][]byte {
	var total int64
	for _, b := range blobs {
		total += b.room()
	}
	*buffer = slices.Grow((*buffer)[:0], int(total))

	parts := make([][]byte, len(blobs))
	var at int64
	for i, b := range blobs {
		parts[i] = (*buffer)[at : at : at+b.room()]
		at += b.room()
	}
	return parts
}

// spanLength returns how many of the sorted blobs the first request covers.
func spanLength(blobs []placed) int {
	for i, b := range blobs[1:] {
		if b.pack.id != blobs[0].pack.id || int64(b.Offset)-blobs[i].end() > maxGap || b.Offset-blobs[0].Offset > maxSpan {
			return i + 1
		}
	}
	return len(blobs)
}

func (r *Repository) readSpan(ctx context.Context, blobs []placed, plain [][]byte) error {
	offset := int64(blobs[0].Offset)
	part, err := r.files.Get(ctx, nameOf(packsDir, blobs[0].pack.id), offset, blobs[len(blobs)-1].end()-offset)
	for i := 0; i < len(blobs) && err == nil; i++ {
		plain[i], err = r.decodeTo(plain[i], blobs[i], part, offset)
	}
	return err
}

// maxTreeCache limits a treeCache, in bytes.
const maxTreeCache = 24 << 20

// treeCache has the packs of trees that were read last, so that a walk does not make a request for each directory.
type treeCache struct {
	packs map[ID][]byte
	order []ID
	size  int
}

func (c *treeCache) add(id ID, data []byte) {
	if c.packs == nil {
		c.packs = map[ID][]byte{}
	}
	c.size += len(data) - len(c.packs[id])
	c.packs[id] = data
	for c.order = append(c.order, id); c.size > maxTreeCache; c.order = c.order[1:] {
		c.size -= len(c.packs[c.order[0]])
		delete(c.packs, c.order[0])
	}
}

// treePack returns a tree and the whole pack that has it.
func (r *Repository) treePack(ctx context.Context, id ID) (b placed, data []byte, err error) {
	if b, err = r.locate(treeBlob, id); err != nil {
		return b, nil, err
	}
	r.mu.Lock()
	data = r.trees.packs[b.pack.id]
	r.mu.Unlock()
	if data != nil {
		return b, data, nil
	}

	if data, err = r.files.Get(ctx, nameOf(packsDir, b.pack.id), 0, 0); err == nil {
		r.mu.Lock()
		r.trees.add(b.pack.id, data)
		r.mu.Unlock()
	}
	return b, data, err
}
