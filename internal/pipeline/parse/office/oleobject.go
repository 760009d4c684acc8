package office

import (
	"bytes"
	"strings"

	"github.com/richardlehane/mscfb"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

const (
	oleSignature = "\xD0\xCF\x11\xE0\xA1\xB1\x1A\xE1"
	oleObject    = "an embedded object"
)

// storages groups the streams whose names begin with prefix by the storage that they are in.
func storages(c *core.Compound, prefix string) map[string]map[string]*mscfb.File {
	out := map[string]map[string]*mscfb.File{}
	for name, f := range c.Streams {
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

// addObject adds the text of a parsed OLE object, or turns its parse error into a warning.
func (o *officeReader) addObject(b *core.Builder, p *pipeline.Parsed, err error) error {
	if err != nil {
		return o.skipOnError(oleObject, err)
	}
	for _, warning := range p.Warnings {
		o.warn(oleObject + ": " + warning)
	}
	if err := o.countText(len(p.Text)); err != nil {
		return err
	}
	return includeWithoutHeadings(b, p)
}

// parseObjectFile parses an object that is a compound file of its own.
func parseObjectFile(j *core.Job, data []byte) (*pipeline.Parsed, error) {
	inner := *j
	inner.In.Data, inner.In.Size, inner.OLE, inner.Head = bytes.NewReader(data), int64(len(data)), nil, nil
	if _, err := inner.DetectCompound(); inner.OLE == nil {
		return nil, err
	}
	return parseObject(&inner, inner.OLE.Streams)
}

// parseObject parses an OLE object from its streams. It is a binary Office file, or a wrapper around a file of
// any type.
func parseObject(j *core.Job, streams map[string]*mscfb.File) (*pipeline.Parsed, error) {
	if j.Depth >= core.MaxEmbeddingDepth {
		return nil, core.EmbeddedTooDeep()
	}
	inner := *j
	c := &core.Compound{Job: &inner, Streams: streams}
	inner.OLE, inner.Depth = c, j.Depth+1
	for _, f := range streams {
		if err := j.CountEmbedded(max(f.Size, 0)); err != nil {
			return nil, err
		}
	}
	switch {
	case c.Has("worddocument"):
		return inner.Run(core.KindDOC)
	case c.Has("workbook"), c.Has("book"):
		return parseWorkbookObject(&inner)
	case c.Has("powerpoint document"):
		return inner.Run(core.KindPPT)
	case c.Has("equation native"):
		return nil, core.Failf(core.ReasonUnsupported, "Equation Editor formulas are not supported")
	}
	for _, name := range []string{"package", "package_stream", "contents", "ole10native"} {
		if !c.Has(name) {
			continue
		}
		data, err := c.Read(name)
		switch {
		case err != nil:
			return nil, err
		case name == "ole10native":
			return parsePackaged(j, core.Octets(data).From(4))
		case bytes.HasPrefix(data, []byte("PK")), bytes.HasPrefix(data, []byte("%PDF")):
			return j.ParseEmbedded("", "", data)
		}
	}
	return nil, unknownObject()
}

func unknownObject() error {
	return core.Failf(core.ReasonUnsupported, "it is an image, a drawing or an unsupported object type")
}

// parsePackaged parses a file that was dropped into a document and is displayed as an icon.
func parsePackaged(j *core.Job, o core.Octets) (*pipeline.Parsed, error) {
	const embedded = 3
	label, rest, _ := bytes.Cut(o.From(2), []byte{0})
	_, rest, _ = bytes.Cut(rest, []byte{0}) // the original path
	if o.U16(0) != 2 || core.Octets(rest).U16(2) != embedded {
		return nil, unknownObject()
	}
	o = core.Octets(rest).From(8 + core.Octets(rest).I32(4))
	return j.ParseEmbedded(string(label), "", o.Part(4, o.I32(0)))
}
