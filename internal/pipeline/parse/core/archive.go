package core

import (
	"archive/zip"
	"compress/flate"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
)

// Archive reads the entries of a ZIP file within the job's limits. An entry's declared size is not trusted:
// bytes are counted as they are decompressed.
type Archive struct {
	Job    *Job
	byName map[string]*zip.File
	folded map[string]*zip.File // by name in lower case
	Main   string               // the main part of an Office Open XML file
	types  map[string]string    // its media types, by "/part" and ".extension"
	total  int64                // bytes unpacked so far, over all entries

	pictures     map[*zip.File]EmbeddedPicture // see [Archive.InspectPicture]
	pictureBytes int64
}

// DetectArchive opens the source as a ZIP file and detects its format.
func (j *Job) DetectArchive() (Kind, error) {
	zr, err := zip.NewReader(j.In.Data, j.In.Size)
	if err != nil {
		return KindUnknown, Fail(ReasonMalformed, "the archive is damaged", err)
	}
	if len(zr.File) > j.Limits.ArchiveEntries {
		return KindUnknown, Failf(
			ReasonArchiveTooLarge,
			"the archive has %d entries; the limit is %d; split it into smaller archives, or extract it and add the folder",
			len(zr.File),
			j.Limits.ArchiveEntries,
		)
	}
	a := &Archive{Job: j, byName: make(map[string]*zip.File, len(zr.File)), folded: map[string]*zip.File{}}
	for _, f := range zr.File {
		if f.Flags&1 != 0 {
			return KindUnknown, Failf(ReasonEncrypted,
				"the archive is password-protected; extract it and add its files")
		}
		name := strings.TrimPrefix(strings.ReplaceAll(f.Name, `\`, "/"), "/")
		if a.byName[name] == nil {
			a.byName[name] = f
			a.folded[strings.ToLower(name)] = f
		}
	}
	j.Zip = a
	if k := a.officeKind(); k != KindUnknown {
		return k, nil
	}
	switch {
	case a.Has("content.xml") && (a.Has("mimetype") || a.Has("META-INF/manifest.xml")):
		return KindODF, nil
	case a.Has("META-INF/container.xml"):
		return KindEPUB, nil
	}
	return KindArchive, a.unsupportedError()
}

// Has reports whether the archive has an entry with that name.
func (a *Archive) Has(name string) bool { return a.file(name) != nil }

// file looks up an entry by name. It falls back to a case-insensitive match, as office programs do.
func (a *Archive) file(name string) *zip.File {
	if f := a.byName[name]; f != nil {
		return f
	}
	return a.folded[strings.ToLower(name)]
}

// Open opens an entry for reading within the limits. Nothing is ever written to a file system.
func (a *Archive) Open(name string) (io.ReadCloser, error) {
	f := a.file(name)
	if f == nil {
		return nil, Failf(ReasonMalformed, "the archive is missing %s", path.Base(name))
	}
	rc, err := f.Open()
	if err != nil {
		return nil, Fail(ReasonMalformed, "the archive is damaged", err)
	}
	return &entryReader{rc: rc, a: a, packed: int64(f.CompressedSize64)}, nil
}

// Read reads a whole entry.
func (a *Archive) Read(name string) ([]byte, error) {
	rc, err := a.Open(name)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(rc)
	return data, errors.Join(err, rc.Close())
}

// entryReader counts the decompressed bytes of an entry and enforces the archive limits.
type entryReader struct {
	rc     io.ReadCloser
	a      *Archive
	packed int64
	n      int64
}

// minRatioCheckBytes is the decompressed size above which an entry's compression ratio is checked. Small files
// of white space compress extremely well and are harmless.
const minRatioCheckBytes = 1 << 20

func (r *entryReader) Read(p []byte) (int, error) {
	if err := r.a.Job.CheckContext(); err != nil {
		return 0, err
	}
	n, err := r.rc.Read(p)
	r.n += int64(n)
	r.a.total += int64(n)
	lim := r.a.Job.Limits
	switch {
	case r.n > lim.ArchiveEntryBytes, r.a.total > lim.ArchiveTotalBytes:
		return 0, Failf(ReasonArchiveTooLarge, "the archive unpacks to more than %d bytes in one entry or %d in all",
			lim.ArchiveEntryBytes, lim.ArchiveTotalBytes)
	case r.n > minRatioCheckBytes && r.n > lim.ArchiveRatio*max(r.packed, 1):
		return 0, Failf(ReasonArchiveTooLarge, "the archive unpacks to more than %d times its size", lim.ArchiveRatio)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		err = archiveError(err)
	}
	return n, err
}

func (r *entryReader) Close() error { return r.rc.Close() }

// archiveError maps the errors of a corrupt archive to [ReasonMalformed], and wraps all others.
func archiveError(err error) error {
	var corrupt flate.CorruptInputError
	if errors.As(err, &corrupt) || errors.Is(err, zip.ErrChecksum) || errors.Is(err, zip.ErrFormat) ||
		errors.Is(err, zip.ErrAlgorithm) || errors.Is(err, io.ErrUnexpectedEOF) {
		return Fail(ReasonMalformed, "the archive is damaged", err)
	}
	return fmt.Errorf("parse: read archive: %w", err)
}

// Resolve converts a relationship target, which is relative to the part at base, into an entry name.
func Resolve(base, target string) string {
	target, _, _ = strings.Cut(target, "#")
	if strings.HasPrefix(target, "/") {
		return strings.TrimPrefix(path.Clean(target), "/")
	}
	return path.Join(path.Dir(base), target)
}
