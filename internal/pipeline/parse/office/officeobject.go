package office

import (
	"bytes"
	"encoding/binary"
	"errors"
	"path"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// inner parses a file that is embedded in the archive. It returns nil if the file was parsed before, or was
// skipped with a warning.
func (o *officeReader) inner(what, part, mediaType string) (*pipeline.Parsed, error) {
	if !o.job.Zip.Has(part) {
		o.warn(what + " was skipped: it is not embedded in the file")
		return nil, nil
	}
	if !o.firstVisit(part) {
		return nil, nil
	}
	data, err := o.job.Zip.Read(part)
	if err != nil {
		return nil, o.skipOnError(what, err)
	}
	name, data := unwrapObject(o.job, path.Base(part), data)
	p, err := o.job.ParseEmbedded(name, mediaType, data)
	if e, ok := errors.AsType[*pipeline.Error](err); ok && e.Reason == core.ReasonUnsupported {
		o.warn(what + " was skipped: its type is not supported")
		return nil, nil
	}
	if err != nil {
		return nil, o.skipOnError(what, err)
	}
	for _, warning := range p.Warnings {
		o.warn(what + ": " + warning)
	}
	return p, o.countText(len(p.Text))
}

// object adds the text of an embedded file.
func (o *officeReader) object(b *core.Builder, part, program string) error {
	what := "an embedded object"
	if program = core.Collapse(core.StripControl(program)); program != "" && len(program) < 64 {
		what += " (" + program + ")"
	}
	p, err := o.inner(what, part, "")
	if p == nil || err != nil {
		return err
	}
	return includeWithoutHeadings(b, p)
}

// unwrapObject extracts a file from the OLE wrapper that Office puts around the files of other programs. Other
// data is returned unchanged.
func unwrapObject(j *core.Job, name string, data []byte) (string, []byte) {
	if !bytes.HasPrefix(data, []byte("\xD0\xCF\x11\xE0")) {
		return name, data
	}
	wrapper := *j
	wrapper.In.Data, wrapper.In.Size, wrapper.OLE, wrapper.Head = bytes.NewReader(data), int64(len(data)), nil, nil
	if _, err := wrapper.DetectCompound(); err == nil || wrapper.OLE == nil {
		return name, data
	}
	for _, stream := range []string{"package", "contents"} {
		if file, err := wrapper.OLE.Read(stream); err == nil &&
			(bytes.HasPrefix(file, []byte("PK")) || bytes.HasPrefix(file, []byte("%PDF"))) {
			return name, file
		}
	}
	if native, err := wrapper.OLE.Read("ole10native"); err == nil {
		if label, file, ok := packagedFile(native); ok {
			return label, file
		}
	}
	return name, data
}

// packagedFile reads an Ole10Native stream, which Windows creates for a file that is dropped into a document.
// Its fields are a size, a type, the label, the path, another type, and then a second path and the file, each
// with a length prefix.
func packagedFile(native []byte) (name string, file []byte, ok bool) {
	fields := bytes.SplitN(native[min(6, len(native)):], []byte{0}, 3)
	if len(fields) < 3 || len(fields[2]) < 4 {
		return "", nil, false
	}
	rest := fields[2][4:]
	for range 2 {
		if len(rest) < 4 || int64(binary.LittleEndian.Uint32(rest)) > int64(len(rest)-4) {
			return "", nil, false
		}
		end := 4 + int(binary.LittleEndian.Uint32(rest))
		file, rest = rest[4:end], rest[end:]
	}
	return strings.ToValidUTF8(string(fields[1]), "_"), file, true
}
