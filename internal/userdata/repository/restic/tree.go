package restic

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/klauspost/compress/zstd"
)

// The types of a Node.
const (
	File, Dir, Symlink            = "file", "dir", "symlink"
	BlockDevice, CharDevice, Fifo = "dev", "chardev", "fifo"
)

// Node is an entry of a directory. The names of a file with several Links are those with the same Inode and DeviceID.
type Node struct {
	Name       string      `json:"name"`
	Type       string      `json:"type"`
	Mode       fs.FileMode `json:"mode,omitempty"`
	ModTime    time.Time   `json:"mtime"`
	AccessTime time.Time   `json:"atime"`
	ChangeTime time.Time   `json:"ctime"`
	UID        uint32      `json:"uid"`
	GID        uint32      `json:"gid"`
	Inode      uint64      `json:"inode,omitempty"`
	DeviceID   uint64      `json:"device_id,omitempty"`
	Size       int64       `json:"size,omitempty"`
	Links      uint64      `json:"links,omitempty"`
	LinkTarget string      `json:"linktarget,omitempty"`
	Xattrs     []Xattr     `json:"extended_attributes,omitempty"`
	Device     uint64      `json:"device,omitempty"`
	Content    []ID        `json:"content"`
	Subtree    ID          `json:"subtree,omitzero"`
	// Sparse means that the file had holes. restic ignores it.
	Sparse bool `json:"proa_sparse,omitempty"`
}

// Xattr is an extended attribute.
type Xattr struct {
	Name  string `json:"name"`
	Value []byte `json:"value"`
}

// storedNode is a Node in JSON, whose strings must be UTF-8.
type storedNode struct {
	Node
	RawLinkTarget []byte   `json:"linktarget_raw,omitempty"`
	RawXattrNames [][]byte `json:"proa_xattr_names,omitempty"`
}

func store(n Node) storedNode {
	s := storedNode{Node: n}
	quoted := strconv.Quote(n.Name)
	s.Name = quoted[1 : len(quoted)-1]
	for _, t := range []*time.Time{&s.ModTime, &s.AccessTime, &s.ChangeTime} {
		*t = t.UTC()
		if year := t.Year(); year < 0 || year > 9999 { // RFC 3339 has no others
			*t = t.AddDate(max(0, min(year, 9999))-year, 0, 0)
		}
	}
	if s.Type == File && s.Content == nil { // restic's check rejects null
		s.Content = []ID{}
	}

	if !utf8.ValidString(n.LinkTarget) {
		s.RawLinkTarget = []byte(n.LinkTarget)
	}
	isText := true
	for _, x := range n.Xattrs {
		s.RawXattrNames = append(s.RawXattrNames, []byte(x.Name))
		isText = isText && utf8.ValidString(x.Name)
	}
	if isText {
		s.RawXattrNames = nil
	}
	return s
}

func (s *storedNode) node() (n Node, err error) {
	n = s.Node
	if n.Name, err = strconv.Unquote(`"` + s.Name + `"`); err != nil || !isName(n.Name) {
		return n, fmt.Errorf("%w: invalid name %.300q", ErrDamaged, s.Name)
	}
	if s.RawLinkTarget != nil {
		n.LinkTarget = string(s.RawLinkTarget)
	}
	for i, name := range s.RawXattrNames[:min(len(s.RawXattrNames), len(n.Xattrs))] {
		n.Xattrs[i].Name = string(name)
	}
	return n, nil
}

func isName(name string) bool {
	return name != "" && name != "." && name != ".." && !strings.ContainsAny(name, "/\x00")
}

// frameSize is how much of a tree is held uncompressed, in bytes.
const frameSize = 1 << 20

// ErrTreeTooLarge means that the format cannot describe a directory. The Writer remains usable.
var ErrTreeTooLarge = errors.New("a directory has too many files or chunks")

// Tree collects the entries of a directory.
type Tree struct {
	w    *Writer
	last string
	// The JSON so far is the compressed frames, which hash and size cover, and then text.
	frames, text []byte
	hash         hash.Hash
	size         int
}

// NewTree returns an empty directory.
func (w *Writer) NewTree() *Tree { return &Tree{w: w, text: []byte(`{"nodes":[`), hash: sha256.New()} }

// Add adds an entry. Names must ascend, and the entry's blobs must have been added.
func (t *Tree) Add(n Node) error {
	if n.Name <= t.last || !isName(n.Name) {
		return fmt.Errorf("the name %q is invalid, or out of order", n.Name)
	}
	text, err := json.Marshal(store(n))
	if err != nil {
		return err
	}
	if t.last != "" {
		t.text = append(t.text, ',')
	}
	t.last = n.Name
	t.text = append(t.text, text...)

	if len(t.text) >= frameSize {
		t.count()
		t.frames = t.w.encoder.EncodeAll(t.text, t.frames)
		t.text = t.text[:0]
	}
	if t.size+len(t.text) > cmp.Or(t.w.MaxTree, math.MaxInt32) {
		return ErrTreeTooLarge
	}
	return nil
}

func (t *Tree) count() {
	t.hash.Write(t.text)
	t.size += len(t.text)
}

// Save stores the directory, unless the repository has it, and returns its ID.
func (t *Tree) Save() (ID, error) {
	t.text = append(t.text, "]}\n"...)
	t.count()
	id := ID(t.hash.Sum(nil))
	if !t.w.reserve(treeBlob, id, t.size) {
		return id, nil
	}
	return id, t.w.inBackground(func() error {
		return t.w.pack(entry{ID: id, Kind: treeBlob, Plain: uint32(t.size)}, t.w.encoder.EncodeAll(t.text, t.frames))
	})
}

// ReadTree calls visit for each entry of a directory, until it fails.
func (r *Repository) ReadTree(ctx context.Context, id ID, visit func(Node) error) error {
	return readEntries(ctx, r, id, func(stored *storedNode) error {
		n, err := stored.node()
		if err != nil {
			return err
		}
		return visit(n)
	})
}

// references are the fields of a Node that name other blobs. They are decoded much faster than all.
type references struct {
	Type    string `json:"type"`
	Content []ID   `json:"content"`
	Subtree ID     `json:"subtree"`
}

func readEntries[T any](ctx context.Context, r *Repository, id ID, visit func(*T) error) error {
	var b placed
	var pack []byte
	err := r.followingPrunes(ctx, func() (err error) {
		b, pack, err = r.treePack(ctx, id)
		return errors.Join(err, ctx.Err())
	})
	if err != nil {
		return err
	}

	if b.Plain < 4*frameSize {
		text, err := r.decode(b, pack, 0)
		if err != nil {
			return err
		}
		return readNodes(bytes.NewBuffer(text), visit)
	}

	// A large tree is decompressed twice rather than held: first to verify it.
	frames, err := r.decrypt(b, pack, 0)
	if err != nil {
		return err
	}
	text, err := zstd.NewReader(bytes.NewReader(frames), zstd.WithDecoderConcurrency(1))
	if err != nil {
		return err
	}
	defer text.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, text); err != nil || ID(sum.Sum(nil)) != id || text.Reset(bytes.NewReader(frames)) != nil {
		return r.suspect(b)
	}
	return readNodes(text, visit)
}

var errUnknownFormat = fmt.Errorf("%w: a tree has an unknown format", ErrDamaged)

// readNodes passes the same variable to each call of visit.
func readNodes[T any](text io.Reader, visit func(*T) error) error {
	decoder := jsontext.NewDecoder(text, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	for _, want := range []string{"{", "nodes"} {
		if token, err := decoder.ReadToken(); err != nil || token.String() != want {
			return errUnknownFormat
		}
	}
	if decoder.PeekKind() == 'n' { // restic's repair replaces a lost directory by {"nodes":null}
		return nil
	}
	if token, err := decoder.ReadToken(); err != nil || token.Kind() != '[' {
		return errUnknownFormat
	}

	var entry, zero T
	for decoder.PeekKind() != ']' {
		entry = zero
		if err := jsonv2.UnmarshalDecode(decoder, &entry); err != nil {
			return fmt.Errorf("%w: %w", errUnknownFormat, err)
		}
		if err := visit(&entry); err != nil {
			return err
		}
	}
	return nil
}
