package parse

import (
	"bytes"
	"strings"

	"github.com/richardlehane/mscfb"

	"granary.dev/granary/internal/pipeline"
)

const (
	oleSign   = "\xD0\xCF\x11\xE0\xA1\xB1\x1A\xE1"
	oleObject = "an embedded object"
)

// storages sorts the streams below a storage by the storages in it.
func (c *compound) storages(prefix string) map[string]map[string]*mscfb.File {
	out := map[string]map[string]*mscfb.File{}
	for name, f := range c.streams {
		if rest, ok := strings.CutPrefix(name, prefix); ok {
			storage, stream, _ := strings.Cut(rest, "/")
			if out[storage] == nil {
				out[storage] = map[string]*mscfb.File{}
			}
			out[storage][stream] = f
		}
	}
	return out
}

// addObject adds the text of an object that lies in an old office file, or warns that it has none.
func (o *officeReader) addObject(b *builder, p *pipeline.Parsed, err error) error {
	if err != nil {
		return o.excuse(oleObject, err)
	}
	for _, warning := range p.Warnings {
		o.warn(oleObject + ": " + warning)
	}
	if err := o.spend(len(p.Text)); err != nil {
		return err
	}
	return b.includeAside(p)
}

// parseObjectFile parses an object that is a compound file of its own.
func (j *job) parseObjectFile(data []byte) (*pipeline.Parsed, error) {
	inner := *j
	inner.in.Data, inner.in.Size, inner.ole, inner.head = bytes.NewReader(data), int64(len(data)), nil, nil
	if _, err := inner.detectCompound(); inner.ole == nil {
		return nil, err
	}
	return inner.parseObject(inner.ole.streams)
}

// parseObject parses an object by its streams: it is an old office file, or wraps a file of any kind.
func (j *job) parseObject(streams map[string]*mscfb.File) (*pipeline.Parsed, error) {
	if j.depth >= maxInside {
		return nil, tooDeepInside()
	}
	inner := *j
	c := &compound{job: &inner, streams: streams}
	inner.ole, inner.depth = c, j.depth+1
	for _, f := range streams {
		if err := j.countInside(max(f.Size, 0)); err != nil {
			return nil, err
		}
	}
	switch {
	case c.has("worddocument"):
		return inner.run(kindDOC)
	case c.has("workbook"), c.has("book"):
		return inner.parseWorkbookObject()
	case c.has("powerpoint document"):
		return inner.run(kindPPT)
	case c.has("equation native"):
		return nil, failf(ReasonUnsupported, "Equation Editor formulas are not supported")
	}
	for _, name := range []string{"package", "package_stream", "contents", "ole10native"} {
		if !c.has(name) {
			continue
		}
		data, err := c.read(name)
		switch {
		case err != nil:
			return nil, err
		case name == "ole10native":
			return j.parsePackaged(octets(data).from(4))
		case bytes.HasPrefix(data, []byte("PK")), bytes.HasPrefix(data, []byte("%PDF")):
			return j.parseInside("", "", data)
		}
	}
	return nil, unknownObject()
}

func unknownObject() error {
	return failf(ReasonUnsupported, "it is an image, a drawing or an unsupported object type")
}

func (j *job) countInside(size int64) error {
	if *j.inside += size; *j.inside > j.lim.ArchiveTotalBytes {
		return failf(ReasonArchiveTooLarge, "the embedded files total more than %d bytes", j.lim.ArchiveTotalBytes)
	}
	return nil
}

// parsePackaged parses a file that was dropped into a document and shows as an icon.
func (j *job) parsePackaged(o octets) (*pipeline.Parsed, error) {
	const embedded = 3
	label, rest, _ := bytes.Cut(o.from(2), []byte{0})
	_, rest, _ = bytes.Cut(rest, []byte{0}) // where it came from
	if o.u16(0) != 2 || octets(rest).u16(2) != embedded {
		return nil, unknownObject()
	}
	o = octets(rest).from(8 + octets(rest).i32(4))
	return j.parseInside(string(label), "", o.part(4, o.i32(0)))
}
