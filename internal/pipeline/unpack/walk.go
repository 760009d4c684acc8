package unpack

import (
	"archive/tar"
	"archive/zip"
	"bufio"
	"cmp"
	"compress/bzip2"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/klauspost/compress/zstd"

	"granary.dev/granary/client/sources"
	"granary.dev/granary/internal/pipeline"
)

const (
	// maxPathBytes keeps a member's path within the limit for display names.
	maxPathBytes = 1000
	// maxDirectoryBytes bounds a ZIP's central directory, which is held in memory.
	maxDirectoryBytes = 8 << 20
	maxZstdWindow     = 64 << 20
)

// walker is one pass over an archive.
type walker struct {
	ctx      context.Context
	source   Source
	visit    func(Member) error
	maxBytes int64

	files, members int
	declared       int64 // sizes of the entries that may be read
	decompressed   int64 // output of gzip, bzip2 and Zstandard, which includes skipped entries
	pictureBytes   int64 // see [walker.chargePictures]
	seen           map[string]bool
	skipped        skipList
}

func newWalker(ctx context.Context, s Source, visit func(Member) error) *walker {
	return &walker{
		ctx:      ctx,
		source:   s,
		visit:    visit,
		seen:     map[string]bool{},
		maxBytes: min(s.Limits.TotalBytes, max(ratioFrom, s.Limits.Ratio*s.Size)),
	}
}

// level is an archive that is being read.
type level struct {
	prefix string // of its members' names
	keys   string // the prefix of their paths
	name   string
	depth  int
	data   *io.SectionReader
}

func (w *walker) walk() error {
	return w.archive(level{name: w.source.Name, depth: 1, data: io.NewSectionReader(w.source.Data, 0, w.source.Size)})
}

func (w *walker) archive(l level) error {
	head := make([]byte, pipeline.ArchiveSniffBytes)
	n, err := l.data.ReadAt(head, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	var stream io.Reader
	switch pipeline.ArchiveType(head[:n]) {
	case pipeline.TypeZIP:
		return w.zip(l)
	case pipeline.TypeTar:
		return w.tar(l, l.data)
	case pipeline.TypeGzip:
		if stream, err = gzip.NewReader(l.data); err != nil {
			return damaged(l.prefix, err)
		}
	case pipeline.TypeBzip2:
		stream = bzip2.NewReader(l.data)
	case pipeline.TypeZstd:
		z, err := zstd.NewReader(l.data, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxZstdWindow))
		if err != nil {
			return damaged(l.prefix, err)
		}
		defer z.Close()
		stream = z
	default:
		w.skipped.add("not an archive despite its name", strings.TrimSuffix(l.prefix, "/"))
		return nil
	}
	return w.compressed(l, stream)
}

// compressed reads a compressed tar archive, or a single compressed file.
func (w *walker) compressed(l level, stream io.Reader) error {
	r := bufio.NewReader(&meter{w: w, r: stream, path: l.prefix, count: &w.decompressed})
	if head, _ := r.Peek(
		pipeline.ArchiveSniffBytes,
	); pipeline.ArchiveType(
		head,
	) == pipeline.TypeTar { // a later read repeats the error
		if err := w.tar(l, r); err != nil {
			return err
		}
		_, err := io.Copy(io.Discard, r) // verifies the checksum
		return err
	}
	name := path.Base(cleanPath(l.name))
	if sources.IsArchive(name) {
		name = strings.TrimSuffix(name, path.Ext(name))
	}
	return w.spool(r, func(data *io.SectionReader) error {
		return w.entry(
			l,
			plainName(cmp.Or(strings.Trim(name, "."), "content")),
			data.Size(),
			func() (io.ReadCloser, error) { return io.NopCloser(data), nil },
		)
	})
}

func (w *walker) tar(l level, stream io.Reader) error {
	r := tar.NewReader(stream)
	for {
		h, err := r.Next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil && !errors.Is(err, tar.ErrInsecurePath):
			return w.explain(l.prefix, err)
		case h.Typeflag == tar.TypeDir, h.Typeflag == tar.TypeXGlobalHeader:
			continue
		case h.Typeflag != tar.TypeReg && h.Typeflag != tar.TypeGNUSparse:
			err = w.skip("not a regular file", l.prefix+cleanPath(h.Name))
		default:
			err = w.entry(l, plainName(h.Name), h.Size, func() (io.ReadCloser, error) { return io.NopCloser(r), nil })
		}
		if err != nil {
			return err
		}
	}
}

func (w *walker) zip(l level) error {
	directory := &boundedReaderAt{r: l.data, left: maxDirectoryBytes}
	r, err := zip.NewReader(directory, l.data.Size())
	if directory.left < 0 {
		return w.tooManyFiles()
	}
	if err != nil && !errors.Is(err, zip.ErrInsecurePath) {
		return damaged(l.prefix, err)
	}
	directory.lifted = true
	codePage := codePageOf(r.File)
	pictures := w.findPictures(r.File, func(f *zip.File) string { return cleanPath(zipName(f, codePage).text) })
	for _, f := range r.File {
		entry := zipName(f, codePage)
		name := entry.text
		switch {
		case f.Mode().IsDir(), strings.HasSuffix(name, `\`):
			continue
		case pictures.attached[f]:
			err = w.countFile()
		case !f.Mode().IsRegular():
			err = w.skip("not a regular file", l.prefix+cleanPath(name))
		case f.Flags&1 != 0:
			err = w.skip("password-protected", l.prefix+cleanPath(name))
		case f.Method != zip.Store && f.Method != zip.Deflate:
			err = w.skip("not compressed with Deflate", l.prefix+cleanPath(name))
		default: // the ZIP reader fails if an entry is longer than it declares
			err = w.entry(l, entry, int64(min(f.UncompressedSize64, 1<<60)), pictures.opener(f))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (w *walker) tooManyFiles() error {
	return tooLarge("the archive has more than %d files", w.source.Limits.Files)
}

func (w *walker) tooManyBytes() error {
	return tooLarge("the archive expands to more than %d MiB, or to more than %d times its size",
		w.source.Limits.TotalBytes>>20, w.source.Limits.Ratio)
}

// skip counts a file that is left out. An empty cause leaves it out silently.
func (w *walker) skip(cause, path string) error {
	if cause != "" {
		w.skipped.add(cause, path)
	}
	return w.countFile()
}

func (w *walker) countFile() error {
	w.files++
	if w.files > w.source.Limits.Files {
		return w.tooManyFiles()
	}
	return w.ctx.Err()
}

// entry handles a regular file: it skips it, expands it or visits it.
func (w *walker) entry(l level, entry entryName, size int64, open func() (io.ReadCloser, error)) error {
	name, key := cleanPath(entry.text), l.keys+cleanPath(entry.key)
	full, nested, limits := l.prefix+name, sources.IsArchive(name), w.source.Limits
	switch {
	case slices.ContainsFunc(strings.Split(name, "/"), isHidden):
		return w.skip("", full)
	case max(len(full), len(key)) > maxPathBytes:
		return w.skip("path too long", full)
	case sources.IsRecording(name):
		return w.skip("recording; add it separately to have it transcribed", full)
	case sources.Unsupported(name):
		return w.skip("image or unsupported type", full)
	case !nested && size > limits.MemberBytes:
		return w.skip(fmt.Sprintf("larger than %d MiB", limits.MemberBytes>>20), full)
	case w.seen[key]:
		return w.skip("same path as an earlier file", full)
	case nested && l.depth >= limits.Depth:
		return failf("TOO_DEEP",
			"archives are nested more than %d levels deep at %.200q; extract the inner ones and add them separately",
			limits.Depth, full)
	case size > w.maxBytes-w.declared:
		return w.tooManyBytes()
	}
	w.seen[key], w.declared = true, w.declared+size
	if err := w.countFile(); err != nil {
		return err
	}
	r, err := open()
	if err != nil {
		return damaged(full, err)
	}
	defer func() { _ = r.Close() }()
	body := &meter{w: w, r: r, path: full, count: new(int64)}
	if nested {
		return w.spool(body, func(data *io.SectionReader) error {
			return w.archive(level{prefix: full + "/", keys: key + "/", name: name, depth: l.depth + 1, data: data})
		})
	}
	w.members++
	return w.visit(Member{Path: key, Name: full, Body: body})
}

// spool copies a stream into a temporary file for the duration of use.
func (w *walker) spool(r io.Reader, use func(*io.SectionReader) error) error {
	f, err := w.source.NewScratch()
	if err != nil {
		return err
	}
	defer func() { _ = f.Remove() }() // leftovers are removed at the next start
	size, err := f.ReadFrom(r)
	if err != nil {
		return err
	}
	return use(io.NewSectionReader(f, 0, size))
}

// explain reports a read error as damage, unless its cause is known.
func (w *walker) explain(path string, err error) error {
	if _, known := errors.AsType[*pipeline.Error](err); known || w.ctx.Err() != nil {
		return err
	}
	return damaged(path, err)
}

// meter bounds what a stream expands to, and stops it when the walk is cancelled.
type meter struct {
	w     *walker
	r     io.Reader
	path  string
	count *int64
}

func (m *meter) Read(p []byte) (int, error) {
	if err := m.w.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := m.r.Read(p)
	*m.count += int64(n)
	if *m.count > m.w.maxBytes {
		return 0, m.w.tooManyBytes()
	}
	if err != nil && !errors.Is(err, io.EOF) {
		err = m.w.explain(m.path, err)
	}
	return n, err
}

// boundedReaderAt fails after a number of bytes, until the bound is lifted.
type boundedReaderAt struct {
	r      io.ReaderAt
	left   int
	lifted bool
}

func (b *boundedReaderAt) ReadAt(p []byte, offset int64) (int, error) {
	if !b.lifted {
		b.left -= len(p)
		if b.left < 0 {
			return 0, zip.ErrFormat
		}
	}
	return b.r.ReadAt(p, offset)
}

// cleanPath makes an entry's name a relative path with slashes and printable characters.
func cleanPath(name string) string {
	name = strings.Map(func(r rune) rune {
		switch {
		case r == '\\':
			return '/'
		case unicode.IsControl(r):
			return '_'
		}
		return r
	}, sources.Normalize(name))
	return cmp.Or(path.Clean("/" + name)[1:], "unnamed")
}

func isHidden(segment string) bool {
	return strings.HasPrefix(segment, ".") || segment == "node_modules" || sources.IsSystem(segment)
}
