package mail

import (
	"encoding/binary"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// rtfDictionary is the initial dictionary of compressed RTF ([MS-OXRTFCP]).
const rtfDictionary = `{\rtf1\ansi\mac\deff0\deftab720{\fonttbl;}{\f0\fnil \froman \fswiss \fmodern \fscript \fdecor MS Sans SerifSymbolArialTimes New RomanCourier{\colortbl\red0\green0\blue0` +
	"\r\n" + `\par \pard\plain\f0\fs20\b\i\u\tab\tx`

// decompressRTF decompresses the RTF body of an Outlook message.
func decompressRTF(packed []byte, limit int64) ([]byte, error) {
	damaged := core.Failf(core.ReasonMalformed, "it is corrupt")
	if len(packed) < 16 {
		return nil, damaged
	}
	size, method, data := binary.LittleEndian.Uint32(packed[4:]), string(packed[8:12]), packed[16:]
	if method == "MELA" {
		return data, nil
	} else if method != "LZFu" {
		return nil, damaged
	}
	var window [4096]byte
	at := copy(window[:], rtfDictionary)
	var out []byte
	put := func(c byte) {
		out, window[at], at = append(out, c), c, (at+1)%len(window)
	}
	for flags := 1; len(data) > 0; flags >>= 1 {
		if flags == 1 {
			flags, data = int(data[0])|0x100, data[1:]
		}
		switch {
		case int64(len(out)) > limit:
			return nil, core.Failf(core.ReasonTooLarge, "it is larger than %d bytes", limit)
		case len(data) < 1+flags&1:
			data = nil
		case flags&1 == 0:
			put(data[0])
			data = data[1:]
		default:
			from, n := int(data[0])<<4|int(data[1])>>4, int(data[1]&15)+2
			if from == at {
				return out, nil
			}
			for i := range n {
				put(window[(from+i)%len(window)])
			}
			data = data[2:]
		}
	}
	if int64(len(out)) < int64(size) {
		return nil, damaged
	}
	return out, nil
}
