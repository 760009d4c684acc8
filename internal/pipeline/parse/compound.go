package parse

import (
	"bytes"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/richardlehane/mscfb"
)

// compound reads the streams of a compound file, the container of Outlook's messages and of office
// files of before 2007. A stream's name is its path in lower case, with slashes, and without the
// control character that some begin with: "worddocument", "__attach_version1.0_#00000000/__properties_version1.0".
type compound struct {
	job     *job
	streams map[string]*mscfb.File
	total   int64 // bytes read so far
}

// detectCompound opens the compound file and tells which format it is.
func (j *job) detectCompound() (kind, error) {
	r, err := mscfb.New(j.in.Data)
	if err != nil {
		if bytes.Contains(j.head, []byte("E\x00n\x00c\x00r\x00y\x00p\x00t\x00e\x00d\x00P\x00a\x00c\x00k\x00a\x00g\x00e\x00")) {
			return kindUnknown, passwordNeeded()
		}
		return kindUnknown, fail(ReasonMalformed, "the Office file is corrupt", err)
	}
	c := &compound{job: j, streams: make(map[string]*mscfb.File, len(r.File))}
	for _, f := range r.File {
		if name := strings.ToLower(path.Join(path.Join(f.Path...), f.Name)); !f.FileInfo().IsDir() && !c.has(name) {
			c.streams[name] = f
		}
	}
	j.ole = c
	switch {
	case c.has("encryptedpackage"):
		return kindUnknown, passwordNeeded()
	case c.has("drmcontent"): // the other streams hold a notice, not the document
		return kindUnknown, c.refuse()
	case c.has("worddocument"):
		return kindDOC, nil
	case c.has("workbook"), c.has("book"):
		return kindXLS, nil
	case c.has("powerpoint document"):
		return kindPPT, nil
	case c.has("__properties_version1.0"):
		return kindMSG, nil
	}
	return kindUnknown, c.refuse()
}

func (c *compound) has(name string) bool { return c.streams[name] != nil }

// names lists the streams whose names begin with prefix, in order.
func (c *compound) names(prefix string) []string {
	var out []string
	for name := range c.streams {
		if strings.HasPrefix(name, prefix) {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}

// read reads a whole stream, once. Streams may claim any size, and share their sectors.
func (c *compound) read(name string) ([]byte, error) {
	f, lim := c.streams[name], c.job.lim
	switch {
	case f == nil:
		return nil, failf(ReasonMalformed, "the Office file is missing a required part")
	case f.Size < 0 || f.Size > c.job.in.Size:
		return nil, failf(ReasonMalformed, "the Office file is corrupt")
	}
	if c.total += f.Size; f.Size > lim.WholeBytes || c.total > lim.ArchiveTotalBytes {
		return nil, failf(ReasonTooLarge, "the file has more than %d bytes in one part or %d in all", lim.WholeBytes, lim.ArchiveTotalBytes)
	}
	data := make([]byte, f.Size)
	if _, err := io.ReadFull(f, data); err != nil {
		return nil, fail(ReasonMalformed, "the Office file is corrupt", err)
	}
	return data, c.job.alive()
}
