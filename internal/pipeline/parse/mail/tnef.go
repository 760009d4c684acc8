package mail

import (
	"bytes"
	"encoding/binary"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// typeTNEF is winmail.dat, in which Outlook sends a body and attachments as properties ([MS-OXTNEF]).
const typeTNEF = "application/vnd.ms-tnef"

// TNEF attribute ids.
const (
	tnefSubject         = 0x8004
	tnefBody            = 0x800C
	tnefAttachData      = 0x800F
	tnefAttachTitle     = 0x8010
	tnefAttachStart     = 0x9002
	tnefProperties      = 0x9003
	tnefAttachmentProps = 0x9005
	tnefCodePage        = 0x9007
)

// IsTNEF reports whether head begins a winmail.dat.
func IsTNEF(head []byte) bool { return bytes.HasPrefix(head, []byte("\x78\x9F\x3E\x22")) }

func parseTNEF(j *core.Job) (*pipeline.Parsed, error) {
	data, err := j.ReadAll()
	if err != nil {
		return nil, err
	}
	m, complete := readTNEF(data, j.Limits.ArchiveEntries)
	out, err := parseMAPI(j, m, typeTNEF)
	if err == nil && !complete {
		out.Warnings = append(out.Warnings, "the file is truncated or corrupt and was only partly read")
	}
	return out, err
}

// tnefReader is a cursor over TNEF data. A read past the end sets short, and all later reads return nothing.
type tnefReader struct {
	data  []byte
	short bool
}

func (r *tnefReader) take(n int) []byte {
	if n < 0 || n > len(r.data) {
		r.data, r.short = nil, true
		return nil
	}
	out := r.data[:n]
	r.data = r.data[n:]
	return out
}

func (r *tnefReader) number() int {
	if b := r.take(4); len(b) == 4 {
		return int(binary.LittleEndian.Uint32(b))
	}
	return 0
}

// sized reads a length-prefixed value, and skips its padding.
func (r *tnefReader) sized() []byte {
	out := r.take(r.number())
	r.take(min(-len(out)&3, len(r.data)))
	return out
}

func readTNEF(data []byte, limit int) (m *mapiMessage, complete bool) {
	m, complete = &mapiMessage{props: mapiProperties{}}, true
	r := tnefReader{data: data}
	r.take(6)
	props := mapiProperties{} // of the last attachment
	for len(r.data) > 10 && len(m.attachments) <= limit {
		r.take(1)
		id := r.number() & 0xFFFF
		value := r.take(r.number())
		r.take(2)
		switch id {
		case tnefSubject:
			m.props[pidTagSubject] = mapiValue{mapiString, value}
		case tnefBody:
			m.props[pidTagBody] = mapiValue{mapiString, value}
		case tnefCodePage:
			m.charset = mapiCharset((&tnefReader{data: value}).number())
		case tnefProperties:
			complete = readTNEFProperties(m.props, value) && complete
		case tnefAttachStart:
			props = mapiProperties{}
			m.attachments = append(m.attachments, mapiAttachment{props: props})
		case tnefAttachTitle:
			props[pidTagAttachFilename] = mapiValue{mapiString, value}
		case tnefAttachData:
			props[pidTagAttachDataBinary] = mapiValue{mapiBinary, value}
		case tnefAttachmentProps:
			complete = readTNEFProperties(props, value) && complete
		}
	}
	for i, a := range m.attachments {
		v := a.props[pidTagAttachDataBinary]
		if v.kind == mapiObject {
			v.data = v.data[min(16, len(v.data)):] // after the interface id
		}
		m.attachments[i].load = func() ([]byte, error) { return v.data, nil }
	}
	return m, complete && !r.short
}

// readTNEFProperties stores the first value of each property, and reports whether the list was complete.
func readTNEFProperties(props mapiProperties, data []byte) bool {
	r := tnefReader{data: data}
	for n := r.number(); n > 0 && !r.short; n-- {
		tag := r.number()
		id, kind, count := uint32(tag>>16), uint16(tag)&^0x1000, 1
		if id >= 0x8000 {
			r.take(16)
			if id = mapiNamed; r.number() == 0 {
				id |= uint32(r.number())
			} else {
				r.sized()
			}
		}
		size := tnefSize(kind)
		if size == 0 || tag&0x1000 != 0 {
			count = r.number()
		}
		for i := 0; i < count && !r.short; i++ {
			var value []byte
			if size == 0 {
				value = r.sized()
			} else {
				value = r.take(size)
			}
			if i == 0 && len(value) > 0 && len(props) <= 1<<16 {
				props[id] = mapiValue{kind, value}
			}
		}
	}
	return !r.short
}

// tnefSize returns the size of a value of a property type, or 0 if its length is variable.
func tnefSize(kind uint16) int {
	switch kind {
	case mapiString, mapiUnicode, mapiBinary, mapiObject:
		return 0
	case 0x05, 0x06, 0x07, 0x14, mapiTime: // double, currency, date, 64 bits
		return 8
	case 0x48: // GUID
		return 16
	}
	return 4
}
