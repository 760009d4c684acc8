package mail

import (
	"bytes"
	"encoding/base64"
	"strconv"
	"strings"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// This file has its own MIME parser, because the standard library stops at errors that mail programs commonly
// make and tolerate. Parts are slices of the email, not copies.

// maxMailFields limits the fields of a header. It is far more than relays add.
const maxMailFields = 1000

// mimePart is a mail or a part of one.
type mimePart struct {
	fields    map[string]string // by lowercase name; unfolded, but not decoded
	body      []byte
	mediaType string // lower case; "" when none is named
	params    map[string]string
}

// readMIME splits a part into its header and body. It tolerates a missing blank line between them.
func readMIME(data []byte) mimePart {
	p := mimePart{fields: map[string]string{}}
	for n := 0; len(data) > 0 && n < maxMailFields; n++ {
		line, rest := cutMailLine(data)
		if len(line) == 0 {
			data = rest
			break
		}
		name, ok := mailFieldName(line)
		if !ok {
			break
		}
		_, value, _ := bytes.Cut(line, []byte(":"))
		value, data = unfoldMailField(
			value,
			rest,
			n > 0 || strings.HasPrefix(name, "content-") || isKnownMailField(name),
		)
		switch old, text := p.fields[name], string(bytes.Trim(value, " \t")); {
		case old == "":
			p.fields[name] = text
		case (name == "to" || name == "cc") && text != "" && len(old) < maxMailFieldBytes:
			p.fields[name] += ", " + text
		}
	}
	p.body = data
	p.mediaType, p.params = mimeValue(p.fields["content-type"])
	return p
}

// unfoldMailField appends a field's continuation lines to its value. Some programs do not indent them, so with
// lenient, an unindented line counts if it is a parameter or a known field follows soon.
func unfoldMailField(value, rest []byte, lenient bool) (_, after []byte) {
	value = bytes.Clone(value)
	for len(rest) > 0 {
		line, next := cutMailLine(rest)
		if len(line) == 0 {
			break
		}
		if line[0] != ' ' && line[0] != '\t' {
			if _, ok := mailFieldName(line); ok || !lenient || !isStrayFieldLine(value, line, next) {
				break
			}
			value = append(value, ' ')
		} else if len(bytes.TrimSpace(line)) == 0 && !fieldFollows(next) {
			break // a line of only white space ends the header
		}
		value, rest = append(value, line...), next
	}
	return value, rest
}

func isStrayFieldLine(value, line, rest []byte) bool {
	return bytes.HasSuffix(value, []byte(";")) && bytes.Contains(line, []byte("=")) ||
		!bytes.HasPrefix(line, []byte("--")) && fieldFollows(rest)
}

// fieldFollows reports whether a known header field follows within a few lines.
func fieldFollows(rest []byte) bool {
	for range 8 {
		var line []byte
		if line, rest = cutMailLine(rest); len(line) == 0 || bytes.HasPrefix(line, []byte("--")) {
			return false
		}
		if name, ok := mailFieldName(line); ok && (isKnownMailField(name) || strings.HasPrefix(name, "x-")) {
			return true
		}
	}
	return false
}

func cutMailLine(data []byte) (line, rest []byte) {
	line, rest, _ = bytes.Cut(data, []byte("\n"))
	return bytes.TrimRight(line, "\r"), rest
}

// mailFieldName returns the lowercase name of the field that a line begins.
func mailFieldName(line []byte) (string, bool) {
	name, _, ok := bytes.Cut(line[:min(len(line), 100)], []byte(":"))
	name = bytes.TrimRight(name, " \t")
	if !ok || len(name) == 0 || name[0] == '-' ||
		bytes.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`<>"={`, r) }) {
		return "", false
	}
	return strings.ToLower(string(name)), true
}

// parts splits a multipart body, and reports whether it has a closing boundary.
func (p mimePart) parts(limit int) (parts [][]byte, closed bool) {
	mark := []byte("--" + p.params["boundary"])
	if len(mark) == 2 || !bytes.Contains(p.body, mark) {
		mark = guessBoundary(p.body)
	}
	start := -1
	for rest := p.body; len(rest) > 0 && len(mark) > 2 && len(parts) <= limit; {
		at := len(p.body) - len(rest)
		var line []byte
		line, rest = cutMailLine(rest)
		tail, ok := bytes.CutPrefix(bytes.TrimLeft(line, " \t"), mark)
		if tail = bytes.TrimSpace(tail); !ok || len(tail) > 0 && string(tail) != "--" {
			continue
		}
		if start >= 0 {
			parts = append(parts, bytes.TrimSuffix(bytes.TrimSuffix(p.body[start:at], []byte("\n")), []byte("\r")))
		}
		start, closed = len(p.body)-len(rest), len(tail) > 0
		if closed {
			start = -1 // some emails have more parts after the closing boundary
		}
	}
	if start >= 0 {
		if len(bytes.TrimSpace(p.body[start:])) == 0 {
			return parts, true
		}
		parts = append(parts, p.body[start:])
	}
	return parts, closed
}

// guessBoundary returns the first line that looks like a boundary, for emails that declare none or a wrong one.
func guessBoundary(body []byte) []byte {
	for rest := body[:min(len(body), core.SniffBytes)]; len(rest) > 0; {
		var line []byte
		line, rest = cutMailLine(rest)
		if bytes.HasPrefix(line, []byte("--")) && len(rest) > 8 && bytes.EqualFold(rest[:8], []byte("content-")) {
			return bytes.TrimSpace(line)
		}
	}
	return nil
}

// content decodes the body's transfer encoding, and reports whether all of it was valid.
func (p mimePart) content() (data []byte, complete bool) {
	encoding, _ := mimeValue(p.fields["content-transfer-encoding"])
	switch strings.NewReplacer("-", "", "_", "", " ", "").Replace(encoding) {
	case "base64":
		return decodeMailBase64(p.body)
	case "quotedprintable":
		return decodeQuotedPrintable(p.body), true
	case "xuuencode", "uuencode", "xuue", "uue":
		if _, files := cutUUEncoded(p.body); len(files) > 0 {
			return files[0].data, true
		}
	}
	return p.body, true
}

// decodeMailBase64 skips stray characters, and restarts after padding. It keeps text after the encoded lines,
// such as a mailing list's footer, and returns an unencoded body unchanged.
func decodeMailBase64(body []byte) (data []byte, complete bool) {
	data, complete = make([]byte, 0, len(body)*3/4), true
	var pending []byte
	flush := func(all bool) {
		n := len(pending) &^ 3
		if all {
			if n = len(pending); n%4 == 1 {
				n, complete = n-1, false
			}
		}
		data, _ = base64.RawStdEncoding.AppendDecode(data, pending[:n]) // cannot fail: alphabet and length are valid
		if pending = pending[:copy(pending, pending[n:])]; all {
			pending = pending[:0]
		}
	}
	for rest := body; len(rest) > 0; {
		line, next := cutMailLine(rest)
		if line = bytes.TrimSpace(line); isNotBase64(line) {
			flush(true)
			return append(append(data, '\n'), rest...), complete
		}
		for _, c := range line {
			if c == '=' {
				flush(true)
			} else if isBase64Byte(c) {
				pending = append(pending, c)
			}
		}
		flush(false)
		rest = next
	}
	flush(true)
	return data, complete
}

func isBase64Byte(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '+' || c == '/'
}

func isNotBase64(line []byte) bool {
	stray := 0
	for _, c := range line {
		if !isBase64Byte(c) && c != '=' {
			stray++
		}
	}
	return stray > 1 && stray*12 > len(line)
}

// decodeQuotedPrintable decodes quoted-printable text. It keeps an "=" that does not begin a valid escape.
func decodeQuotedPrintable(body []byte) []byte {
	out := make([]byte, 0, len(body))
	for line := range bytes.Lines(body) {
		if text := bytes.TrimRight(line, " \t\r\n"); bytes.HasSuffix(text, []byte("=")) {
			line = text[:len(text)-1]
		}
		out = appendUnescaped(out, line, '=')
	}
	return out
}

// appendUnescaped appends text with its escapes decoded. An escape is a marker byte and two hexadecimal digits.
func appendUnescaped(out, text []byte, marker byte) []byte {
	for i := 0; i < len(text); i++ {
		c := text[i]
		if c == marker && i+2 < len(text) {
			if n, err := strconv.ParseUint(string(text[i+1:i+3]), 16, 8); err == nil {
				c, i = byte(n), i+2
			}
		}
		out = append(out, c)
	}
	return out
}

// cutUUEncoded extracts uuencoded files from a body, which is how files were attached before MIME.
func cutUUEncoded(body []byte) (text []byte, files []mailFile) {
	if !bytes.Contains(body, []byte("begin ")) {
		return body, nil
	}
	for len(body) > 0 {
		line, rest := cutMailLine(body)
		if f := strings.SplitN(string(line[:min(len(line), 300)]), " ",
			3); len(f) == 3 && f[0] == "begin" && len(f[1]) >= 3 && strings.Trim(f[1], "01234567") == "" {
			if data, after, ok := decodeUU(rest); ok {
				files, body = append(files, mailFile{name: f[2], data: data}), after
				continue
			}
		}
		text, body = append(text, body[:len(body)-len(rest)]...), rest
	}
	return text, files
}

func decodeUU(rest []byte) (data, after []byte, ok bool) {
	for len(rest) > 0 {
		var line []byte
		if line, rest = cutMailLine(rest); string(bytes.TrimSpace(line)) == "end" {
			return data, rest, true
		}
		if bytes.ContainsFunc(line, func(r rune) bool { return r < ' ' || r > '`' }) {
			return nil, nil, false
		}
		at := func(i int) byte { // trailing spaces are often stripped in transit
			if i >= len(line) {
				return 0
			}
			return (line[i] - ' ') & 63
		}
		for i := range min(int(at(0)), len(line)+2) {
			k, shift := 1+i/3*4+i%3, 2*(i%3)
			data = append(data, at(k)<<(2+shift)|at(k+1)>>(4-shift))
		}
	}
	return data, nil, len(data) > 0
}
