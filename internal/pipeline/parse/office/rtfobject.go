package office

import (
	"bytes"
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// hexData decodes up to limit bytes of the hexadecimal data in the current group.
func (s *rtfScanner) hexData(limit int) (data core.Octets) {
	for high := -1; len(data) < limit && s.more(1) && !strings.ContainsRune(`\{}`, rune(s.buf[0])); {
		c := s.take()
		switch digit := strings.IndexByte("0123456789abcdef", c|0x20); {
		case digit < 0 || c < '0':
		case high < 0:
			high = digit
		default:
			data, high = append(data, byte(high<<4|digit)), -1
		}
	}
	return data
}

// object reads an embedded OLE 1.0 object: its class, topic and item names, and then its native data.
func (r *rtfReader) object() error {
	const longestHead = 1024
	defer r.skipGroup()
	if r.deleted || r.wrapped != nil {
		return nil
	}
	head := r.hexData(longestHead)
	class, o := core.CutAtNUL(string(head.Part(12, head.I32(8)))), head.From(8)
	for range 3 {
		o = o.From(4 + o.I32(0))
	}
	size, data, b := o.I32(0), o.From(4), r.story.box().b
	compound := bytes.HasPrefix(data, []byte(oleSignature))
	switch {
	case !compound && !strings.EqualFold(class, "Package"):
		return r.addObject(b, nil, unknownObject())
	case int64(size) > r.job.Limits.WholeBytes:
		return r.addObject(b, nil, core.Failf(core.ReasonTooLarge, "it is larger than %d bytes",
			r.job.Limits.WholeBytes))
	}
	data = slices.Concat(data, r.hexData(size-len(data)))
	if compound {
		p, err := parseObjectFile(r.job, data)
		return r.addObject(b, p, err)
	}
	p, err := parsePackaged(r.job, data)
	return r.addObject(b, p, err)
}
