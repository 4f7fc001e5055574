package restic

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"
)

// index is what a Repository knows of the packs. The Repository's mutex guards it.
type index struct {
	blobs   [kinds]map[ID]location
	packs   []pack // the first stands for those that are being filled
	numbers map[ID]uint32
	// duplicates are the blobs of each pack for which blobs has another location.
	duplicates map[ID][]entry

	indexFiles map[ID]indexFile
	unindexed  []packContent // stored, but in no index file yet
	// condemned packs exist, but may be deleted at any time, so nothing refers to them.
	condemned []ID
	// suspects are the packs that may be damaged or lost. Their blobs may be missing from blobs.
	suspects map[ID]bool

	usage *usage // the result of the last walks, or nil
}

// location is an entry without its key, to save memory.
type location struct{ pack, offset, length, plain uint32 }

func (l location) entry(k kind, id ID) entry {
	return entry{ID: id, Kind: k, Offset: l.offset, Length: l.length, Plain: l.plain}
}

type pack struct {
	id      ID
	size    int64
	indexed ID   // the index file that lists it, or zero
	gone    bool // it is condemned or deleted
}

type indexFile struct {
	blobs int
	stale bool // it is damaged, or lists a pack that is gone or that another one lists
}

type indexContent struct {
	Packs []packContent `json:"packs"`
}

// An index file has up to blobsPerIndex blobs and one more pack. Those with less than a quarter of that are merged
// once there are maxSmallIndexes.
const blobsPerIndex, maxSmallIndexes = 10_000, 16

// add records a pack that has the given size.
func (x *index) add(content packContent, size int64, indexed ID) {
	number := uint32(len(x.packs))
	x.numbers[content.ID] = number
	x.packs = append(x.packs, pack{id: content.ID, size: size, indexed: indexed})
	for _, e := range content.Blobs {
		if known, ok := x.blobs[e.Kind][e.ID]; !ok || known.pack == 0 {
			x.blobs[e.Kind][e.ID] = location{number, e.Offset, e.Length, e.Plain}
		} else {
			if x.duplicates == nil {
				x.duplicates = map[ID][]entry{}
			}
			x.duplicates[content.ID] = append(x.duplicates[content.ID], e)
		}
	}
	if size != content.size() {
		x.suspects[content.ID] = true
	}
}

// LoadIndex reads where the blobs are, apart from those in the packs that a Guard has recorded.
func (r *Repository) LoadIndex(ctx context.Context, condemned []ID) error {
	// To a reader, the packs that a prune replaces meanwhile look lost.
	for attempts := 3; ; attempts-- {
		if complete, err := r.loadIndexOnce(ctx, condemned); err != nil || complete || !r.Reloads || attempts == 1 {
			return err
		}
	}
}

// CatchUp is LoadIndex, unless the loaded index has exactly the given files, which are results of Files.List.
func (r *Repository) CatchUp(ctx context.Context, condemned []ID, indexFiles, packs map[string]int64) error {
	sizes := byID(packs)
	isCurrent := r.hasIndexFiles(byID(indexFiles))
	for _, p := range r.packs {
		if p.id != (ID{}) && !p.gone {
			isCurrent = isCurrent && sizes[p.id] == p.size
			delete(sizes, p.id)
		}
	}
	for _, id := range r.condemned {
		delete(sizes, id)
	}

	if isCurrent && len(sizes) == 0 {
		return nil
	}
	return r.LoadIndex(ctx, condemned)
}

func (x *index) hasIndexFiles(files map[ID]int64) bool {
	return x.indexFiles != nil && maps.EqualFunc(x.indexFiles, files, func(indexFile, int64) bool { return true })
}

func (r *Repository) loadIndexOnce(ctx context.Context, condemned []ID) (complete bool, _ error) {
	// A pack exists before an index file lists it, so this order finds none to be lost.
	files, err := r.list(ctx, indexDir)
	if err != nil {
		return false, err
	}
	sizes, err := r.list(ctx, packsDir)
	if err != nil {
		return false, err
	}

	x := index{
		blobs: [kinds]map[ID]location{{}, {}}, packs: []pack{{}}, numbers: map[ID]uint32{},
		indexFiles: map[ID]indexFile{}, suspects: map[ID]bool{},
	}
	for _, id := range condemned {
		if _, exists := sizes[id]; exists {
			x.condemned = append(x.condemned, id)
			delete(sizes, id)
		}
	}

	err = r.forEach(ctx, files, func(ctx context.Context, id ID) (func(), error) {
		var content indexContent
		err := r.loadJSON(ctx, indexDir, id, &content)
		if err != nil && !isLost(err) {
			return nil, err
		}
		return func() { x.addFile(id, content, err != nil, sizes, condemned) }, nil
	})
	if err != nil {
		return false, err
	}

	// The other packs are from an interrupted backup, or their index file is lost.
	maps.DeleteFunc(sizes, func(id ID, _ int64) bool { return x.numbers[id] != 0 })
	err = r.forEach(ctx, sizes, func(ctx context.Context, id ID) (func(), error) {
		switch content, err := r.readHeader(ctx, id, sizes[id]); {
		case isLost(err):
			return func() { x.suspects[id] = true }, nil
		case err != nil:
			return nil, err
		default:
			return func() {
				x.add(content, sizes[id], ID{})
				x.unindexed = append(x.unindexed, content)
			}, nil
		}
	})
	if err != nil {
		return false, err
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.index = x
	return len(x.suspects) == 0, nil
}

func isLost(err error) bool { return errors.Is(err, ErrDamaged) || errors.Is(err, fs.ErrNotExist) }

func (x *index) addFile(id ID, content indexContent, isDamaged bool, sizes map[ID]int64, condemned []ID) {
	file := indexFile{stale: isDamaged}
	for _, p := range content.Packs {
		file.blobs += len(p.Blobs)
		size, exists := sizes[p.ID]
		if exists && x.numbers[p.ID] == 0 {
			x.add(p, size, id)
			continue
		}
		file.stale = true
		if !exists && !slices.Contains(condemned, p.ID) {
			x.suspects[p.ID] = true
		}
	}
	x.indexFiles[id] = file
}

// forEach calls load for the files concurrently, and the functions that it returns one at a time.
func (r *Repository) forEach(ctx context.Context, files map[ID]int64, load func(context.Context, ID) (use func(), _ error)) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxRequests)
	for id := range files {
		group.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			use, err := load(ctx, id)
			if err == nil {
				r.mu.Lock()
				defer r.mu.Unlock()
				use()
			}
			return err
		})
	}
	return group.Wait()
}

// Size returns the size of a chunk, if the repository has it or a Writer has accepted it.
func (r *Repository) Size(id ID) (size int64, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	l, ok := r.blobs[dataBlob][id]
	return l.entry(dataBlob, id).plainSize(), ok
}

// Stored returns the size of all packs.
func (r *Repository) Stored() (size int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range r.packs {
		if !p.gone {
			size += p.size
		}
	}
	return size
}

// saveIndex writes index files for the unindexed packs, while they have at least the given number of blobs.
func (r *Repository) saveIndex(ctx context.Context, atLeast int) error {
	for {
		content, blobs := r.takeUnindexed(atLeast)
		if len(content.Packs) == 0 {
			return nil
		}
		id, err := r.saveJSON(ctx, indexDir, content)

		r.mu.Lock()
		if err != nil {
			r.unindexed = append(r.unindexed, content.Packs...)
			r.mu.Unlock()
			return err
		}
		r.indexFiles[id] = indexFile{blobs: blobs}
		for _, p := range content.Packs {
			r.packs[r.numbers[p.ID]].indexed = id
		}
		r.mu.Unlock()
	}
}

func (r *Repository) takeUnindexed(atLeast int) (content indexContent, blobs int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	count := 0
	for ; count < len(r.unindexed) && blobs < blobsPerIndex; count++ {
		blobs += len(r.unindexed[count].Blobs)
	}
	if blobs < atLeast {
		return content, 0
	}
	content.Packs = slices.Clone(r.unindexed[:count])
	r.unindexed = slices.Delete(r.unindexed, 0, count)
	return content, blobs
}

// obsoleteIndexes returns the index files that are stale, or that are small and many.
func (x *index) obsoleteIndexes() (obsolete []ID) {
	var small []ID
	for id, file := range x.indexFiles {
		if file.stale {
			obsolete = append(obsolete, id)
		} else if file.blobs < blobsPerIndex/4 {
			small = append(small, id)
		}
	}
	if len(small) >= maxSmallIndexes {
		return append(obsolete, small...)
	}
	return obsolete
}

// rewriteIndex replaces the obsolete index files. No Writer may be active.
func (r *Repository) rewriteIndex(ctx context.Context) error {
	obsolete := r.obsoleteIndexes()
	for _, id := range obsolete {
		var content indexContent
		if err := r.loadJSON(ctx, indexDir, id, &content); err != nil && !isLost(err) {
			return err
		}
		for _, p := range content.Packs {
			if known := r.packs[r.numbers[p.ID]]; known.indexed == id && !known.gone {
				r.unindexed = append(r.unindexed, p)
			}
		}
		if err := r.saveIndex(ctx, blobsPerIndex); err != nil {
			return err
		}
	}
	if err := r.saveIndex(ctx, 0); err != nil {
		return err
	}

	if err := r.removeAll(ctx, indexDir, obsolete); err != nil {
		return err
	}
	for _, id := range obsolete {
		delete(r.indexFiles, id)
	}
	return nil
}

func (r *Repository) removeAll(ctx context.Context, dir string, ids []ID) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxRequests)
	for _, id := range ids {
		group.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			return r.files.Remove(ctx, nameOf(dir, id))
		})
	}
	return group.Wait()
}
