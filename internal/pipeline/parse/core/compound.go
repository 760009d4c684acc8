package core

import (
	"bytes"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/richardlehane/mscfb"
)

// Compound reads the streams of an OLE compound file (MS-CFB), the container of Outlook messages and pre-2007
// Office files. A stream's name is its lowercase, slash-separated path, without the control character that some
// names begin with: "worddocument", "__attach_version1.0_#00000000/__properties_version1.0".
type Compound struct {
	Job     *Job
	Streams map[string]*mscfb.File
	total   int64 // bytes read so far
}

// DetectCompound opens the source as a compound file and detects its format.
func (j *Job) DetectCompound() (Kind, error) {
	r, err := mscfb.New(j.In.Data)
	if err != nil {
		if bytes.Contains(
			j.Head,
			[]byte("E\x00n\x00c\x00r\x00y\x00p\x00t\x00e\x00d\x00P\x00a\x00c\x00k\x00a\x00g\x00e\x00"),
		) {
			return KindUnknown, PasswordNeeded()
		}
		return KindUnknown, Fail(ReasonMalformed, "the Office file is corrupt", err)
	}
	c := &Compound{Job: j, Streams: make(map[string]*mscfb.File, len(r.File))}
	for _, f := range r.File {
		if name := strings.ToLower(path.Join(path.Join(f.Path...), f.Name)); !f.FileInfo().IsDir() && !c.Has(name) {
			c.Streams[name] = f
		}
	}
	j.OLE = c
	switch {
	case c.Has("encryptedpackage"):
		return KindUnknown, PasswordNeeded()
	case c.Has("drmcontent"): // the other streams hold a notice, not the document
		return KindUnknown, c.unsupportedError()
	case c.Has("worddocument"):
		return KindDOC, nil
	case c.Has("workbook"), c.Has("book"):
		return KindXLS, nil
	case c.Has("powerpoint document"):
		return KindPPT, nil
	case c.Has("__properties_version1.0"):
		return KindMSG, nil
	}
	return KindUnknown, c.unsupportedError()
}

// Has reports whether the file has a stream with that name.
func (c *Compound) Has(name string) bool { return c.Streams[name] != nil }

// Names lists the streams whose names begin with prefix, in order.
func (c *Compound) Names(prefix string) []string {
	var out []string
	for name := range c.Streams {
		if strings.HasPrefix(name, prefix) {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}

// Read reads a whole stream, and may be called once for each. It checks sizes against the limits, because
// streams can declare any size and can share sectors.
func (c *Compound) Read(name string) ([]byte, error) {
	f, lim := c.Streams[name], c.Job.Limits
	switch {
	case f == nil:
		return nil, Failf(ReasonMalformed, "the Office file is missing a required part")
	case f.Size < 0 || f.Size > c.Job.In.Size:
		return nil, Failf(ReasonMalformed, "the Office file is corrupt")
	}
	c.total += f.Size
	if f.Size > lim.WholeBytes || c.total > lim.ArchiveTotalBytes {
		return nil, Failf(ReasonTooLarge, "the file has more than %d bytes in one part or %d in all",
			lim.WholeBytes, lim.ArchiveTotalBytes)
	}
	data := make([]byte, f.Size)
	if _, err := io.ReadFull(f, data); err != nil {
		return nil, Fail(ReasonMalformed, "the Office file is corrupt", err)
	}
	return data, c.Job.CheckContext()
}
