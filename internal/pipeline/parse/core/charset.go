package core

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"

	"granary.dev/granary/internal/pipeline/parse/charsetguess"
)

// Decoded is the text of a text format: valid UTF-8 without control characters.
type Decoded struct {
	Text     string
	Charset  string // lower case WHATWG name, "utf-8" for ASCII
	Warnings []string
}

// Charset names that are treated specially.
const (
	CharsetUTF8        = "utf-8"
	CharsetWindows1252 = "windows-1252"
)

// DecodeText converts raw to UTF-8. The charset comes from the first of these that applies: a byte order mark,
// valid UTF-8, the declared charset, statistical detection. Text with only a few invalid bytes is treated as
// corrupt UTF-8, not as another charset.
func DecodeText(raw []byte, declared string) Decoded {
	name, warnings := charsetOf(raw, declared)
	raw = trimBOM(raw, name)
	d := Decoded{Charset: name, Warnings: warnings}
	if name == CharsetUTF8 {
		var warning string
		if d.Text, warning = repairMojibake(string(raw), declared); warning != "" {
			d.Warnings = append(d.Warnings, warning)
		}
	} else if out, err := EncodingOf(name).NewDecoder().Bytes(raw); err == nil {
		d.Text = string(out)
	} else {
		d.Charset, d.Text = CharsetUTF8, string(raw)
	}
	if !utf8.ValidString(d.Text) || (name != CharsetUTF8 && strings.ContainsRune(d.Text, utf8.RuneError)) {
		d.Text = strings.ToValidUTF8(d.Text, "\uFFFD")
		d.Warnings = append(d.Warnings, "bytes that are not valid "+d.Charset+" were replaced")
	}
	d.Text = strings.TrimSuffix(d.Text, "\x1A") // the DOS end-of-file marker
	if clean := StripControl(StripANSI(d.Text)); len(clean) != len(d.Text) {
		d.Text = clean
		d.Warnings = append(d.Warnings, "control characters were removed")
	}
	d.Text = FeedLines(d.Text)
	return d
}

// FeedLines replaces each lone carriage return, the line ending of classic Mac OS, with a line feed. The length
// does not change, so offsets stay valid.
func FeedLines(text string) string {
	if strings.Count(text, "\r") == strings.Count(text, "\r\n") {
		return text
	}
	out, fed := []byte(text), false
	for i := len(out) - 1; i >= 0; i-- {
		if out[i] != '\r' {
			fed = out[i] == '\n'
		} else if !fed {
			out[i] = '\n'
		}
	}
	return string(out)
}

// charsetOf returns the name of the charset of raw, with a warning if it is uncertain.
func charsetOf(raw []byte, declared string) (name string, warnings []string) {
	if name := WideCharset(raw); name != "" {
		return name, nil
	}
	name = CanonicalCharset(declared)
	if strings.HasPrefix(name, "utf-16") {
		if bytes.IndexByte(raw, 0) >= 0 {
			return name, nil
		}
		name = "" // the file was converted to another charset but kept its declaration
	}
	if bytes.HasPrefix(raw, []byte("\xEF\xBB\xBF")) {
		return CharsetUTF8, nil
	}
	if utf8.Valid(raw) {
		return charsetOfValid(raw, declared)
	}
	switch {
	case name != "" && name != CharsetUTF8 && !strings.Contains(strings.ToLower(declared), "ascii"):
		return name, nil
	case mostlyUTF8(raw):
		return CharsetUTF8, nil
	case name == "" && declared != "":
		warnings = append(warnings, unknownCharset(declared))
	}
	guess := charsetguess.Guess(raw)
	if !guess.Sure {
		warnings = append(
			warnings,
			fmt.Sprintf(
				"the charset was detected as %s; if characters look wrong, save the file as UTF-8 or set the charset in its "+
					"media type: --type \"text/plain; charset=%s\"",
				guess.Charset,
				guess.Next,
			),
		)
	}
	return guess.Charset, warnings
}

// charsetOfValid returns the charset of bytes that are valid UTF-8. It ignores most declarations, because many
// servers and pages declare Latin-1 and send UTF-8, while real Latin-1 is not valid UTF-8. The exceptions are
// 7-bit charsets such as ISO-2022-JP, which always are.
func charsetOfValid(raw []byte, declared string) (name string, warnings []string) {
	shifted := bytes.Contains(raw, []byte("\x1B$B")) || bytes.Contains(raw, []byte("\x1B$@"))
	label := strings.ToLower(declared)
	switch {
	case !shifted && label == "" || !IsSevenBit(raw):
	case shifted || CanonicalCharset(label) == "iso-2022-jp":
		return "iso-2022-jp", nil
	case label == "hz-gb-2312":
		return label, nil
	case strings.HasSuffix(label, "utf-7") || strings.HasPrefix(label, "iso-2022"):
		warnings = append(warnings, unknownCharset(declared))
	}
	return CharsetUTF8, warnings
}

// IsSevenBit reports whether all bytes are ASCII.
func IsSevenBit(raw []byte) bool {
	return !slices.ContainsFunc(raw, func(c byte) bool { return c >= utf8.RuneSelf })
}

func unknownCharset(label string) string {
	return fmt.Sprintf("the declared charset %.40q is unknown and was ignored", label)
}

// CanonicalCharset maps a label to its WHATWG name, or to the IANA name for a DOS code page. It returns "" if
// the label is unknown or names no text encoding, such as "replacement".
func CanonicalCharset(label string) string {
	if label = strings.ToLower(strings.TrimSpace(label)); label == "" {
		return ""
	}
	for _, l := range []string{label, charsetAlias(label)} {
		if dosCharset(l) != nil {
			return l
		}
		if enc, err := htmlindex.Get(l); err == nil {
			if name, err := htmlindex.Name(enc); err == nil && name != "replacement" && name != "x-user-defined" {
				return name
			}
		}
	}
	return ""
}

// charsetAlias translates the charset names of Windows, Python and iconv to standard labels.
func charsetAlias(label string) string {
	label = strings.NewReplacer("-", "", "_", "", " ", "").Replace(label)
	for _, prefix := range []string{"windows", "win", "cp", "ibm", "dos", "oem", "ms"} {
		label = strings.TrimPrefix(label, prefix)
	}
	switch {
	case len(label) == 4 && strings.HasPrefix(label, "125"), label == "874":
		return "windows-" + label
	case dosCharset("ibm"+label) != nil, label == "866":
		return "ibm" + label
	}
	return cmp.Or(map[string]string{
		"932":         "shift_jis",
		"shiftjis":    "shift_jis",
		"936":         "gbk",
		"euccn":       "gbk",
		"949":         "euc-kr",
		"uhc":         "euc-kr",
		"euckr":       "euc-kr",
		"950":         "big5",
		"eucjp":       "euc-jp",
		"iso2022jp":   "iso-2022-jp",
		"koi8r":       "koi8-r",
		"koi8u":       "koi8-u",
		"tis620":      "windows-874",
		"macroman":    "macintosh",
		"maccyrillic": "x-mac-cyrillic",
		"latin9":      "iso-8859-15",
		"65001":       CharsetUTF8,
		"utf8sig":     CharsetUTF8,
		"utf16":       "utf-16le",
		"utf16le":     "utf-16le",
		"utf16be":     "utf-16be",
	}[label], label)
}

// dosCharset returns a DOS code page that the WHATWG standard lacks, or nil.
func dosCharset(name string) *charmap.Charmap {
	return map[string]*charmap.Charmap{
		"ibm437": charmap.CodePage437,
		"ibm850": charmap.CodePage850,
		"ibm852": charmap.CodePage852,
		"ibm855": charmap.CodePage855,
		"ibm858": charmap.CodePage858,
		"ibm860": charmap.CodePage860,
		"ibm862": charmap.CodePage862,
		"ibm863": charmap.CodePage863,
		"ibm865": charmap.CodePage865,
	}[name]
}

// EncodingOf returns the encoding for a name from [CanonicalCharset] or [WideCharset].
func EncodingOf(name string) encoding.Encoding {
	switch name {
	case "utf-16le":
		return unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
	case "utf-16be":
		return unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)
	case "utf-32le":
		return utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM)
	case "utf-32be":
		return utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM)
	case "hz-gb-2312":
		return simplifiedchinese.HZGB2312
	}
	if dos := dosCharset(name); dos != nil {
		return dos
	}
	enc, err := htmlindex.Get(name)
	if err != nil {
		return encoding.Nop
	}
	return enc
}

// WideCharset detects UTF-16 and UTF-32 by their byte order mark, or by the near-zero bytes that alphabetic
// scripts have at every second or fourth position. It returns "" for other charsets.
func WideCharset(raw []byte) string {
	switch {
	case bytes.HasPrefix(raw, []byte("\xFF\xFE\x00\x00")):
		return "utf-32le"
	case bytes.HasPrefix(raw, []byte("\x00\x00\xFE\xFF")):
		return "utf-32be"
	case bytes.HasPrefix(raw, []byte("\xFF\xFE")):
		return "utf-16le"
	case bytes.HasPrefix(raw, []byte("\xFE\xFF")):
		return "utf-16be"
	}
	sample := raw[:min(len(raw), 1024)]
	if len(sample) < 8 {
		return ""
	}
	var zero, low [4]int
	for i, c := range sample {
		if c == 0 {
			zero[i&3]++
		}
		if c < 0x08 || c == 0x0E {
			low[i&1]++
		}
	}
	half, quarter := len(sample)/2, len(sample)/4
	switch {
	case zero[3] >= quarter && zero[2]*10 > quarter*9 && zero[0]*5 < quarter:
		return "utf-32le"
	case zero[0] >= quarter && zero[1]*10 > quarter*9 && zero[3]*5 < quarter:
		return "utf-32be"
	case low[1]*10 > half*7 && low[0]*8 < half && (zero[0]+zero[2])*20 < half && zero[1]+zero[3] > 0:
		return "utf-16le"
	case low[0]*10 > half*7 && low[1]*8 < half && (zero[1]+zero[3])*20 < half && zero[0]+zero[2] > 0:
		return "utf-16be"
	}
	return ""
}

func trimBOM(raw []byte, charset string) []byte {
	return bytes.TrimPrefix(raw, []byte(map[string]string{
		CharsetUTF8: "\xEF\xBB\xBF",
		"utf-16le":  "\xFF\xFE",
		"utf-16be":  "\xFE\xFF",
		"utf-32le":  "\xFF\xFE\x00\x00",
		"utf-32be":  "\x00\x00\xFE\xFF",
	}[charset]))
}

// mostlyUTF8 reports whether raw is corrupt UTF-8: it has at least four valid multi-byte characters for each
// invalid byte.
func mostlyUTF8(raw []byte) bool {
	const enough = 1 << 16
	good, bad := 0, 0
	for len(raw) > 0 && good+bad < enough {
		r, n := utf8.DecodeRune(raw)
		switch {
		case r == utf8.RuneError && n == 1:
			bad++
		case n > 1:
			good++
		}
		raw = raw[n:]
	}
	return good >= 4*bad
}

// isControl reports whether r is a control character that extracted text must not contain.
func isControl(r rune) bool {
	return r < 0x20 && r != '\t' && r != '\n' && r != '\r' && r != '\f' || r >= 0x7F && r < 0xA0
}

// StripControl removes control characters; without any it returns s itself.
func StripControl(s string) string {
	if strings.IndexFunc(s, isControl) < 0 {
		return s
	}
	return strings.Map(func(r rune) rune {
		if isControl(r) {
			return -1
		}
		return r
	}, s)
}

// StripANSI removes ANSI escape sequences, such as terminal colors. Removing only the ESC character would
// leave the rest of a sequence, such as "[0m", attached to a word.
func StripANSI(s string) string {
	const escape = "\x1B["
	if !strings.Contains(s, escape) {
		return s
	}
	var out strings.Builder
	for {
		before, code, found := strings.Cut(s, escape)
		out.WriteString(before)
		if !found {
			return out.String()
		}
		if s = strings.TrimLeft(code, "0123456789;?"); s != "" && strings.ContainsAny(s[:1], "mKJABCDGHhl") {
			s = s[1:]
		} else {
			out.WriteByte('[')
			s = code
		}
	}
}

// DeclaredCharset is the charset named by the transport or by the text itself
// (<meta charset>, <?xml encoding?>).
func (j *Job) DeclaredCharset(k Kind, raw []byte) string {
	if c := j.charsetParam(); c != "" {
		return c
	}
	if k != KindHTML && k != KindXML {
		return ""
	}
	head := strings.ToLower(string(raw[:min(len(raw), 8192)]))
	if k == KindHTML {
		for _, meta := range strings.Split(head, "<meta")[1:] {
			meta, _, _ = strings.Cut(meta, ">")
			if label := labelAfter(meta, "charset"); label != "" {
				return label
			}
		}
	}
	if decl, _, ok := strings.Cut(head, "?>"); ok && strings.Contains(decl, "<?xml") {
		return labelAfter(decl, "encoding")
	}
	return ""
}

// labelAfter reads the charset label that follows key, quoted or not.
func labelAfter(s, key string) string {
	_, rest, ok := strings.Cut(s, key)
	if !ok {
		return ""
	}
	rest = strings.TrimLeft(rest, "=\"' \t\r\n")
	if end := strings.IndexAny(rest, "\"' />;\r\n"); end >= 0 {
		rest = rest[:end]
	}
	return rest
}
