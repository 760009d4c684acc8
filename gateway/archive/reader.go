package archive

import (
	"archive/tar"
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"regexp"
	"strings"
)

// Limits bound what a reader accepts.
type Limits struct {
	Documents   int64 // of the archive
	SourceSize  int64 // of one source, in bytes
	SourceBytes int64 // of all
}

// maxPage bounds an entry that is read into memory, in bytes: 500 documents with the
// most metadata allowed each.
const maxPage = 64 << 20

// maxHeader bounds the header, in bytes. The rules of folders can take most of it.
const maxHeader = 8 << 20

// sourcesPerDocument counts a document's file and its derived text.
const sourcesPerDocument = 2

// Sink receives an archive's entries. Each is validated on its own; the archive as a whole is valid only once [Read]
// succeeds.
type Sink interface {
	Header(Header) error
	// Source must read r to its end. r fails if the bytes do not match the hash and the size.
	Source(sha string, size int64, r io.Reader) error
	// Document comes after its source.
	Document(Document) error
	// Feedback comes after all documents, the oldest first.
	Feedback(Feedback) error
	// Tables come after the feedback, if there are any.
	Tables(Tables) error
	// TestQuestions come last, if there are any.
	TestQuestions(TestQuestions) error
}

// Summary holds the totals of a valid archive.
type Summary struct {
	Manifest
	Hash string // SHA-256 of the manifest: identifies the archive
}

var (
	sourceName = regexp.MustCompile(`^sources/([0-9a-f]{64})$`)
	docName    = regexp.MustCompile(`^documents/[0-9]{6}\.jsonl$`)
)

// Read reads a knowledge base's archive to its end. Validation errors wrap [ErrInvalid]; errors of r and of the sink
// are returned unchanged.
func Read(r io.Reader, lim Limits, sink Sink) (Summary, error) {
	in := &source{r: r}
	t := tar.NewReader(in)
	s, err := newReader(t, lim, sink).read(t.Next)
	if err != nil {
		return Summary{}, in.cause(err)
	}
	return s, in.cause(rest(t, in))
}

func newReader(t *tar.Reader, lim Limits, sink Sink) *reader {
	return &reader{tar: t, lim: lim, sink: sink, sources: make(map[string]int64)}
}

// read reads up to the manifest; next returns the header of each entry.
func (r *reader) read(next func() (*tar.Header, error)) (Summary, error) {
	names := sha256.New()
	for {
		h, err := next()
		if errors.Is(err, io.EOF) {
			return Summary{}, invalidf("truncated: the manifest is missing")
		}
		if err != nil {
			return Summary{}, err
		}
		if err := regular(h); err != nil {
			return Summary{}, err
		}
		if m := sourceName.FindStringSubmatch(h.Name); m != nil {
			names.Write([]byte(m[1]))
		}
		done, err := r.entry(h)
		if err != nil {
			return Summary{}, err
		}
		if !done {
			continue
		}
		if r.manifest.SourceNames != hex.EncodeToString(names.Sum(nil)) {
			return Summary{}, invalidf("the source files do not match the manifest")
		}
		return Summary{r.manifest, r.hash}, nil
	}
}

// source distinguishes errors of the stream from those of the archive.
type source struct {
	r   io.Reader
	err error
}

func (s *source) Read(p []byte) (int, error) {
	n, err := s.r.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		s.err = err
	}
	return n, err
}

func (s *source) cause(err error) error {
	switch {
	case err == nil:
		return nil
	case s.err != nil:
		return s.err
	case errors.Is(err, tar.ErrHeader), errors.Is(err, tar.ErrFieldTooLong), errors.Is(err, tar.ErrInsecurePath),
		errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, tar.ErrWriteTooLong):
		return invalidf("not a tar file, or truncated")
	}
	return err
}

// regular accepts only regular files: no links, devices, folders or sparse files.
func regular(h *tar.Header) error {
	if h.Typeflag != tar.TypeReg || h.Linkname != "" || h.Size < 0 {
		return invalidf("entry %.80q is not a regular file", h.Name)
	}
	for key := range h.PAXRecords {
		if strings.HasPrefix(key, "GNU.sparse") {
			return invalidf("entry %.80q is a sparse file", h.Name)
		}
	}
	return nil
}

// rest requires that only zero padding follows the archive.
func rest(t *tar.Reader, in io.Reader) error {
	if _, err := t.Next(); !errors.Is(err, io.EOF) {
		if err == nil {
			err = invalidf("unexpected entry after the manifest")
		}
		return err
	}
	b := make([]byte, 4096)
	for total := 0; ; {
		n, err := in.Read(b)
		total += n
		if total > 1<<20 || len(bytes.Trim(b[:n], "\x00")) > 0 {
			return invalidf("unexpected data after the end of the archive")
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

type reader struct {
	tar      *tar.Reader
	lim      Limits
	sink     Sink
	began    bool
	said     int              // pages of feedback read; no documents may follow
	declared bool             // the tables were read; only the test questions may follow
	tested   bool             // the test questions were read; only the manifest may follow
	sources  map[string]int64 // sizes
	bytes    int64
	docs     int64
	ids      map[string]bool
	origins  map[[sha256.Size]byte]bool // by hash, which is shorter than most
	entries  []Entry
	manifest Manifest
	hash     string
	id       string // the required id of the knowledge base, if any

	stored map[string]int64 // sources that are already stored, and need no quota
	again  int64            // bytes of them
}

// entry reads one entry; done when it was the manifest.
func (r *reader) entry(h *tar.Header) (done bool, err error) {
	switch {
	case !r.began && h.Name != headerName:
		return false, invalidf("the first entry must be %s", headerName)
	case !r.began:
		r.began = true
		return false, r.header(h)
	case h.Name == manifestName:
		return true, r.end(h)
	case r.tested:
	case h.Name == testsName:
		r.tested = true
		return false, r.wholeJSON(h, maxTestQuestions, r.sink.TestQuestions)
	case r.declared:
	case h.Name == tablesName:
		r.declared = true
		return false, r.wholeJSON(h, maxTables, r.sink.Tables)
	case sourceName.MatchString(h.Name):
		return false, r.source(h.Name[len(sourceDir):], h.Size)
	case docName.MatchString(h.Name) && h.Name == pageName(len(r.entries)) && r.said == 0:
		return false, r.page(h)
	case h.Name == feedbackPage(r.said+1):
		r.said++
		return false, r.feedback(h)
	}
	return false, invalidf("entry %.80q is unexpected or out of order", h.Name)
}

// whole reads a small entry into memory and records it.
func (r *reader) whole(h *tar.Header, limit int64) ([]byte, error) {
	data, e, err := whole(r.tar, h, limit)
	if err == nil {
		r.entries = append(r.entries, e)
	}
	return data, err
}

func whole(t *tar.Reader, h *tar.Header, limit int64) ([]byte, Entry, error) {
	if h.Size > limit {
		return nil, Entry{}, invalidf("entry %.80q has an invalid size of %d bytes", h.Name, h.Size)
	}
	data, err := io.ReadAll(t)
	if err != nil {
		return nil, Entry{}, err
	}
	sum := sha256.Sum256(data)
	return data, Entry{h.Name, h.Size, hex.EncodeToString(sum[:])}, nil
}

func (r *reader) header(h *tar.Header) error {
	data, err := r.whole(h, maxHeader)
	if err != nil {
		return err
	}
	var out Header
	if err := json.Unmarshal(data, &out); err != nil {
		return invalidf("%s is not a valid JSON header", headerName)
	}
	if out.Format != Format ||
		out.Version != Version && (out.Version < RestrictedVersion || out.Version > VerifiedVersion) {
		return invalidf("unsupported format %.40q version %d; this release reads %q versions %d and %d to %d",
			out.Format, out.Version, Format, Version, RestrictedVersion, VerifiedVersion)
	}
	if r.id != "" && out.KnowledgeBase.ID != r.id {
		return invalidf("directory %.80q contains a different knowledge base, %.80q", r.id, out.KnowledgeBase.ID)
	}
	return r.sink.Header(out)
}

func (r *reader) source(sha string, size int64) error {
	if _, twice := r.sources[sha]; twice {
		return invalidf("duplicate source file %s", sha)
	}
	if _, there := r.stored[sha]; there {
		r.again += size
	}
	tooMany := int64(len(r.sources))/sourcesPerDocument >= r.lim.Documents
	if size > r.lim.SourceSize || r.bytes+size-r.again > r.lim.SourceBytes || tooMany {
		return invalidf("the source files exceed the size or count limit")
	}
	r.sources[sha] = size
	r.bytes += size
	hashed := &checked{r: r.tar, sum: sha256.New(), want: sha}
	if err := r.sink.Source(sha, size, hashed); err != nil {
		return err
	}
	if !hashed.good {
		return invalidf("source file %s was not read", sha)
	}
	return nil
}

func (r *reader) page(h *tar.Header) error {
	data, err := r.whole(h, maxPage)
	if err != nil {
		return err
	}
	lines := bufio.NewScanner(bytes.NewReader(data))
	lines.Buffer(nil, maxPage)
	n := 0
	for lines.Scan() {
		var d Document
		if err := json.Unmarshal(lines.Bytes(), &d); err != nil {
			return invalidf("%s contains an invalid document record", h.Name)
		}
		n++
		if n > PageSize {
			return invalidf("%s has more than %d documents", h.Name, PageSize)
		}
		if err := r.document(d); err != nil {
			return err
		}
	}
	return lines.Err()
}

func (r *reader) document(d Document) error {
	size, there := r.sources[d.SHA256]
	_, hasDerived := r.sources[d.Derived]
	switch {
	case d.SHA256 == "" && d.URL == "":
		return invalidf("document %.128q has no source file", d.ID)
	case d.SHA256 != "" && (!there || size != d.Size):
		return invalidf("the source file of document %.128q is missing or out of order", d.ID)
	case d.Derived != "" && (!hasDerived || d.SHA256 == ""):
		return invalidf("the derived text of document %.128q is missing or out of order", d.ID)
	case r.ids[d.ID] || d.ID == "":
		return invalidf("document id %.128q is duplicated or empty", d.ID)
	}
	r.docs++
	if r.docs > r.lim.Documents {
		return invalidf("the archive has more than %d documents", r.lim.Documents)
	}
	if r.ids == nil {
		r.ids = make(map[string]bool)
	}
	r.ids[d.ID] = true
	if err := r.origin(d); err != nil {
		return err
	}
	return r.sink.Document(d)
}

// origin rejects a second document with the same origin.
func (r *reader) origin(d Document) error {
	if d.Origin == "" {
		return nil
	}
	sum := sha256.Sum256([]byte(d.Origin))
	if r.origins[sum] {
		return invalidf("document %.128q has the same origin as another document", d.ID)
	}
	if r.origins == nil {
		r.origins = make(map[[sha256.Size]byte]bool)
	}
	r.origins[sum] = true
	return nil
}

// end checks what was read against the manifest.
func (r *reader) end(h *tar.Header) error {
	entries := r.entries
	data, err := r.whole(h, maxPage)
	if err != nil {
		return err
	}
	m := &r.manifest
	if err := json.Unmarshal(data, m); err != nil {
		return invalidf("%s is not a valid JSON manifest", manifestName)
	}
	good := m.Version == Version && m.Documents == r.docs && m.Sources == int64(len(r.sources)) &&
		m.SourceBytes == r.bytes &&
		len(m.Entries) == len(entries)
	for i := 0; good && i < len(entries); i++ {
		good = m.Entries[i] == entries[i]
	}
	if !good {
		return invalidf("the contents do not match the manifest")
	}
	r.hash = r.entries[len(r.entries)-1].SHA256
	return nil
}

// checked is a reader that fails at EOF if the bytes do not match their hash.
type checked struct {
	r   io.Reader
	sum interface {
		io.Writer
		Sum([]byte) []byte
	}
	want string
	good bool
}

func (c *checked) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	_, _ = c.sum.Write(p[:n])
	if errors.Is(err, io.EOF) {
		if c.good = hex.EncodeToString(c.sum.Sum(nil)) == c.want; !c.good {
			return n, invalidf("source file %s does not match its checksum", c.want)
		}
	}
	return n, err
}
