package unpack

import (
	"archive/zip"
	"encoding/binary"
	"hash/crc32"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"

	"granary.dev/granary/internal/pipeline/parse/charsetguess"
)

// entryName is the name of a file in an archive.
type entryName struct {
	key  string // identifies the member, so it never depends on a guess
	text string // as its author wrote it
}

func plainName(name string) entryName { return entryName{name, name} }

// codePageOf guesses the code page of the names that are not UTF-8. Windows writes them in that of its language.
func codePageOf(files []*zip.File) encoding.Encoding {
	const enough = 16 << 10
	var names []byte
	for _, f := range files {
		if !utf8.ValidString(f.Name) && len(names) < enough {
			names = append(append(names, f.Name...), '\n')
		}
	}
	if names == nil {
		return charmap.CodePage437
	}
	return charsetguess.GuessCodePage(names)
}

// zipName decodes the name of a ZIP entry.
func zipName(f *zip.File, codePage encoding.Encoding) entryName {
	name := plainName(f.Name)
	if !utf8.ValidString(f.Name) { // decoders replace the bytes that they do not know
		name.key, _ = charmap.CodePage437.NewDecoder().String(f.Name) // the format's default
		name.text, _ = codePage.NewDecoder().String(f.Name)
	}
	if text := unicodePath(f); text != "" {
		name.text = text
	}
	return name
}

// unicodePath returns the name in the entry's Info-ZIP Unicode Path field, unless the entry was renamed since.
func unicodePath(f *zip.File) string {
	const tag, header, prefix = 0x7075, 4, 5 // the prefix is a version and the checksum of the name
	for extra := f.Extra; len(extra) >= header; {
		end := min(header+int(binary.LittleEndian.Uint16(extra[2:])), len(extra))
		if data := extra[header:end]; binary.LittleEndian.Uint16(extra) == tag && len(data) > prefix &&
			utf8.Valid(data[prefix:]) &&
			binary.LittleEndian.Uint32(data[1:]) == crc32.ChecksumIEEE([]byte(f.Name)) {
			return string(data[prefix:])
		}
		extra = extra[end:]
	}
	return ""
}
