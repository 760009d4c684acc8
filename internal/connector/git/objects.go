package git

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"path"
	"strings"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"
	"github.com/go-git/go-git/v5/plumbing/format/packfile"

	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/connector/internal/filepaths"
	"granary.dev/granary/internal/connector/internal/httpapi"
)

const (
	maxUnpackedBytes = 256 << 20
	objectOverhead   = 256 // bytes of memory for each object besides its content
)

// objects are the contents of Git objects by hash. Hashes are computed here, so a damaged object is a missing one.
type objects map[plumbing.Hash][]byte

// unpacker resolves the entries of a pack within a memory budget, which go-git's own parser lacks.
type unpacker struct {
	objects objects
	types   map[plumbing.Hash]plumbing.ObjectType
	offsets map[int64]plumbing.Hash
	budget  int64
}

func unpack(pack io.Reader, budget int64) (objects, error) {
	u := unpacker{
		objects: objects{},
		types:   map[plumbing.Hash]plumbing.ObjectType{},
		offsets: map[int64]plumbing.Hash{},
		budget:  budget,
	}
	scanner := packfile.NewScanner(pack)
	_, count, err := scanner.Header()
	if err != nil {
		return nil, err
	}
	for range count {
		if err := u.readObject(scanner); err != nil {
			return nil, err
		}
	}
	return u.objects, nil
}

func (u *unpacker) readObject(scanner *packfile.Scanner) error {
	h, err := scanner.NextObjectHeader()
	if err != nil {
		return err
	}
	if err := u.reserve(uint64(h.Length)); err != nil {
		return err
	}
	buffer := bytes.NewBuffer(make([]byte, 0, h.Length))
	if _, _, err := scanner.NextObject(buffer); err != nil {
		return err
	}
	kind, content := h.Type, buffer.Bytes()
	if kind.IsDelta() {
		base := h.Reference
		if kind == plumbing.OFSDeltaObject {
			base = u.offsets[h.OffsetReference]
		}
		if content, err = u.applyDelta(base, content); err != nil {
			return err
		}
		kind = u.types[base]
	}
	hash := plumbing.ComputeHash(kind, content)
	u.objects[hash], u.types[hash], u.offsets[h.Offset] = content, kind, hash
	return nil
}

// applyDelta relies on Git writing a base before its deltas.
func (u *unpacker) applyDelta(base plumbing.Hash, delta []byte) ([]byte, error) {
	from, ok := u.objects[base]
	_, n := binary.Uvarint(delta) // the base's size
	if !ok || n <= 0 {
		return nil, errors.New("a delta has no base")
	}
	size, n := binary.Uvarint(delta[n:])
	if n <= 0 {
		return nil, errors.New("a delta has no size")
	}
	if err := u.reserve(size); err != nil {
		return nil, err
	}
	return packfile.PatchDelta(from, delta)
}

func (u *unpacker) reserve(size uint64) error {
	if size > maxUnpackedBytes || int64(size)+objectOverhead > u.budget {
		return connector.Errorf(
			connector.TooLarge,
			"the download exceeds %d MiB; for a large repository, enable partial clones on the server "+
				"(uploadpack.allowFilter and uploadpack.allowAnySHA1InWant)",
			maxUnpackedBytes>>20,
		)
	}
	u.budget -= int64(size) + objectOverhead
	return nil
}

type treeEntry struct {
	name string
	mode filemode.FileMode
	hash plumbing.Hash
}

// readTree decodes a tree: for each entry an octal mode, a space, the name, a zero byte and the hash.
func (o objects) readTree(hash plumbing.Hash) (entries []treeEntry, err error) {
	data, ok := o[hash]
	if !ok {
		return nil, httpapi.Malformed(nil)
	}
	for len(data) > 0 {
		var e treeEntry
		header, rest, _ := bytes.Cut(data, []byte{0})
		mode, name, _ := strings.Cut(string(header), " ")
		if e.mode, err = filemode.New(mode); err != nil || name == "" || len(rest) < len(e.hash) {
			return nil, httpapi.Malformed(err)
		}
		e.name, data = name, rest[copy(e.hash[:], rest):]
		entries = append(entries, e)
	}
	return entries, nil
}

// walk calls yield for the regular files below a tree, and so neither for symbolic links nor for submodules.
// It deducts each entry from budget.
func (o objects) walk(
	ctx context.Context,
	tree plumbing.Hash,
	folder string,
	budget *int,
	yield func(name string, blob plumbing.Hash) error,
) error {
	entries, err := o.readTree(tree)
	if err != nil {
		return err
	}
	*budget -= len(entries)
	if *budget < 0 || strings.Count(folder, "/") >= maxDepth {
		return connector.Errorf(connector.TooLarge,
			"the repository has more than %d files or %d levels of folders; set folder", maxEntries, maxDepth)
	}
	for _, e := range entries {
		switch name := path.Join(folder, e.name); {
		case ctx.Err() != nil:
			err = ctx.Err()
		case e.mode == filemode.Dir && !filepaths.SkipsFolder(e.name):
			err = o.walk(ctx, e.hash, name, budget, yield)
		case e.mode.IsFile() && e.mode != filemode.Symlink:
			err = yield(name, e.hash)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
