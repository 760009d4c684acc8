package office

import (
	"cmp"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"

	"granary.dev/granary/internal/pipeline/parse/core"
)

const codePageWestern = 1252

// codePageEncoding returns the encoding of a Windows code page, or nil if it is not supported.
func codePageEncoding(page int) encoding.Encoding {
	label := "windows-" + strconv.Itoa(page)
	switch page {
	case codePageWestern:
		return charmap.Windows1252
	case 932, 10001:
		label = "shift_jis"
	case 936, 54936, 10008:
		label = "gb18030"
	case 950, 10002:
		label = "big5"
	case 949, 10003:
		label = "euc-kr"
	case 10000:
		label = "macintosh"
	case 10007:
		label = "x-mac-cyrillic"
	case 20866:
		label = "koi8-r"
	case 65001:
		label = core.CharsetUTF8
	}
	if page > 28590 && page < 28607 {
		label = "iso-8859-" + strconv.Itoa(page-28590)
	}
	if enc, err := htmlindex.Get(label); err == nil {
		return enc
	}
	if enc, err := ianaindex.IANA.Encoding("IBM" + strconv.Itoa(page)); err == nil {
		return enc
	}
	return nil
}

// codePageOfFont returns the code page of a font's character set, or 0 if the document's code page applies.
func codePageOfFont(charset int) int {
	return map[int]int{
		0:   codePageWestern,
		77:  10000,
		78:  10001,
		79:  10003,
		80:  10008,
		81:  10002,
		83:  10005,
		84:  10004,
		85:  10006,
		86:  10081,
		87:  10021,
		88:  10029,
		89:  10007,
		128: 932,
		129: 949,
		130: 1361,
		134: 936,
		136: 950,
		161: 1253,
		162: 1254,
		163: 1258,
		177: 1255,
		178: 1256,
		186: 1257,
		204: 1251,
		222: 874,
		238: 1250,
		254: 437,
		255: 850,
	}[charset]
}

// codePageOfFontName returns the code page that a font's name implies, or 0. Suffixes such as "Cyr" predate
// character sets in fonts. OpenSymbol is a bullet font that OpenOffice wrongly declares as Japanese.
func codePageOfFontName(name string) int {
	last := strings.ToLower(name[strings.LastIndexByte(name, ' ')+1:])
	return map[string]int{"ce": 1250, "cyr": 1251, "greek": 1253, "tur": 1254, "baltic": 1257, "opensymbol": codePageWestern}[last]
}

// codePageOfLanguage returns the Windows code page of a language id (LCID).
func codePageOfLanguage(id int) int {
	switch id {
	case 0x404, 0xC04, 0x1404:
		return 950
	case 0xC1A:
		return 1251
	}
	return cmp.Or(map[int]int{
		0x01: 1256, 0x02: 1251, 0x04: 936, 0x05: 1250, 0x08: 1253, 0x0D: 1255, 0x0E: 1250, 0x11: 932, 0x12: 949,
		0x15: 1250, 0x18: 1250, 0x19: 1251, 0x1A: 1250, 0x1B: 1250, 0x1C: 1250, 0x1E: 874, 0x1F: 1254, 0x20: 1256,
		0x22: 1251, 0x23: 1251, 0x24: 1250, 0x25: 1257, 0x26: 1257, 0x27: 1257, 0x29: 1256, 0x2A: 1258, 0x2F: 1251,
	}[id&0x3FF], codePageWestern)
}

// codePageDecoder decodes short runs of bytes in Windows code pages, and records failures for warnings.
type codePageDecoder struct {
	decoders  map[int]*encoding.Decoder
	uncertain bool // the code page was a guess, and the text does not look like it
	lost      int  // a code page in which bytes could not be read
}

func (p *codePageDecoder) decode(page int, raw []byte) string {
	if highRun(raw) == 0 {
		return string(raw)
	}
	d, known := p.decoders[page]
	if !known {
		if enc := codePageEncoding(page); enc != nil {
			d = enc.NewDecoder()
		}
		if p.decoders == nil || len(p.decoders) > 64 {
			p.decoders = map[int]*encoding.Decoder{}
		}
		p.decoders[page] = d
	}
	text := strings.ToValidUTF8(string(raw), "\uFFFD")
	if d != nil {
		if out, err := d.Bytes(raw); err == nil {
			text = string(out)
		}
	}
	if strings.ContainsRune(text, utf8.RuneError) {
		p.lost = page
	}
	return text
}

func (p *codePageDecoder) warnings() (out []string) {
	if p.lost != 0 {
		out = append(out, "characters that could not be read in code page "+strconv.Itoa(p.lost)+" were replaced")
	}
	if p.uncertain {
		out = append(out,
			"the file declares no code page, so characters may be wrong; save it again in a word processor")
	}
	return out
}

// guessed records that raw is decoded in a guessed code page. The guess is doubtful if it gives more than three
// accented letters in a row, which no Western word has.
func (p *codePageDecoder) guessed(page int, raw []byte) {
	if page == codePageWestern && highRun(raw) > 3 {
		run := 0
		for _, c := range raw {
			run++
			if c < 0xC0 {
				run = 0
			}
			p.uncertain = p.uncertain || run > 3
		}
	}
}

// highRun is the length of the longest run of bytes that are not ASCII.
func highRun(raw []byte) int {
	longest, n := 0, 0
	for _, c := range raw {
		n++
		if c < utf8.RuneSelf {
			n = 0
		}
		longest = max(longest, n)
	}
	return longest
}

// glyphs identifies a symbol font, which displays other characters than the letters typed in it.
type glyphs uint8

const (
	glyphsLetters glyphs = iota
	glyphsSymbol
	glyphsWingdings
	glyphsWingdings2
	glyphsPictures
)

func glyphsOfFont(name string) glyphs {
	switch name = strings.ToLower(strings.TrimSpace(name)); {
	case name == "symbol", name == "symbolmt", name == "symbol mt":
		return glyphsSymbol
	case name == "wingdings":
		return glyphsWingdings
	case name == "wingdings 2":
		return glyphsWingdings2
	case strings.Contains(name, "dings"), strings.Contains(name, "dingbats"), name == "monotype sorts":
		return glyphsPictures
	}
	return glyphsLetters
}

// isGlyphCode reports whether r is in the private-use range to which Windows maps the glyphs of symbol fonts.
func isGlyphCode(r rune) bool { return r >= 0xF020 && r <= 0xF0FF }

// show returns the character that the font displays for r, or a space for an ornament.
func (g glyphs) show(r rune) rune {
	if isGlyphCode(r) {
		g = cmp.Or(g, glyphsSymbol)
	} else if g == glyphsLetters || r <= ' ' || r > 0xFF {
		return r
	}
	r, _ = utf8.DecodeRuneInString(
		officeSymbol([...]string{"", "Symbol", "Wingdings", "Wingdings 2", "Webdings"}[g], r),
	)
	return r
}
