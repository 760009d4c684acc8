package pdf

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/klippa-app/go-pdfium/requests"

	"granary.dev/granary/internal/lazyregexp"
)

// A font without a ToUnicode map still names its glyphs, in the Differences of its encoding. pdfium knows the names
// of single letters, but not those of ligatures such as "f_f_i", and it has no call that returns a name. So the page
// is exported to a PDF of its own, in which all dictionaries are decrypted and uncompressed.

// maxExportedBytes bounds the pages that are exported from one document. Each may bring all pictures with it.
const maxExportedBytes = 1 << 30

// fontCode is a character code in the font with a name.
type fontCode struct {
	font string
	code rune
}

// glyphNames is what a document's exports have cost and shown.
type glyphNames struct {
	exportedBytes int
	failures      int             // of [pdfDoc.readByGlyphNumbers], in a row
	useless       map[string]bool // fonts without a name that helps, such as those for formulas
}

// restoreNamedGlyphs gives the unmapped characters of the page with a zero-based index their text.
func (d *pdfDoc) restoreNamedGlyphs(p *pdfPage, index int) {
	var named map[fontCode]string
	var fonts []string

	for i, r := range p.chars {
		if !p.mayBeRawCode(i) || !p.isUnmapped(i) {
			continue
		}

		font := p.fontOf(i).name
		switch {
		case font == "":
			p.restoreTeXLigature(i)
			continue
		case d.glyphNames.useless[font]:
			continue
		case named == nil:
			named = namedGlyphsOf(d.exportPage(index))
		}

		p.setText(i, named[fontCode{font, r}])
		if !slices.Contains(fonts, font) {
			fonts = append(fonts, font)
		}
	}

	// Only failures are remembered, because subsets of a font have the same name and different codes.
	if d.glyphNames.useless == nil {
		d.glyphNames.useless = map[string]bool{}
	}
	for _, font := range fonts {
		d.glyphNames.useless[font] = true
	}
	for glyph := range named {
		delete(d.glyphNames.useless, glyph.font)
	}
}

// mayBeRawCode excludes the most frequent characters, whose codes fonts do not give to other glyphs.
func (p *pdfPage) mayBeRawCode(i int) bool {
	r := p.chars[i]
	return r > 0 && r <= unicode.MaxLatin1 && r != ' ' && r != softHyphen && (r < 'a' || r > 'z')
}

// setText replaces character i with one or more, unless text is empty.
func (p *pdfPage) setText(i int, text string) {
	if text == "" {
		return
	}
	if p.restored == nil {
		p.restored = map[int]string{}
	}
	first, n := utf8.DecodeRuneInString(text)
	p.chars[i], p.restored[i] = first, text[n:]
}

// texLigatures has the codes of TeX's encodings OT1 and T1.
var texLigatures = map[rune]string{
	11: "ff", 12: "fi", 13: "fl", 14: "ffi", 15: "ffl",
	27: "ff", 28: "fi", 29: "fl", 30: "ffi", 31: "ffl",
}

// restoreTeXLigature handles the bitmap fonts of old TeX documents, which have no names at all. The same codes are
// Greek letters in formulas, so the character must be part of a word.
func (p *pdfPage) restoreTeXLigature(i int) {
	isLetter := func(k int) bool { return k >= 0 && k < len(p.chars) && unicode.IsLetter(p.chars[k]) }
	if isLetter(i+1) && (isLetter(i+2) || isLetter(i-1)) || isLetter(i-1) && isLetter(i-2) {
		p.setText(i, texLigatures[p.chars[i]])
	}
}

// exportPage returns a PDF with one page of the document, or nil.
func (d *pdfDoc) exportPage(index int) []byte {
	// At worst, the module holds the file, its parsed streams and their copies.
	const wasmPageBytes, copies = 64 << 10, 4
	mayExhaustMemory := copies*d.source.Size() > int64(d.job.Limits.PDFMemoryPages)*wasmPageBytes
	if mayExhaustMemory || d.glyphNames.exportedBytes > maxExportedBytes {
		return nil
	}

	single, err := d.inst.FPDF_CreateNewDocument(&requests.FPDF_CreateNewDocument{})
	if err != nil {
		return nil
	}
	defer func() { _, _ = d.inst.FPDF_CloseDocument(&requests.FPDF_CloseDocument{Document: single.Document}) }()

	page := &requests.FPDF_ImportPages{
		Source:      d.ref,
		Destination: single.Document,
		PageRange:   new(strconv.Itoa(index + 1)),
	}
	if _, err := d.inst.FPDF_ImportPages(page); err != nil {
		return nil
	}
	saved, err := d.inst.FPDF_SaveAsCopy(&requests.FPDF_SaveAsCopy{Document: single.Document})
	if err != nil || saved.FileBytes == nil {
		return nil
	}

	d.glyphNames.exportedBytes += len(*saved.FileBytes)
	return *saved.FileBytes
}

// These match what pdfium writes, which sorts the keys of a dictionary.
var (
	fontEncoding    = lazyregexp.New(`^/([^/]+)/Encoding(?: (\d+) 0 R|(<<[^>]*))`)
	differences     = lazyregexp.New(`/Differences(?: (\d+) 0 R|(\[[^\]]*))`)
	differenceToken = lazyregexp.New(`/[^/\s\]]*|\d+`)
)

// exportedObjects has the objects of an exported page by their numbers, without the data of streams.
type exportedObjects map[int][]byte

func objectsOf(exported []byte) exportedObjects {
	objects := exportedObjects{}
	for object := range bytes.SplitSeq(exported, []byte("endobj")) {
		head, body, found := bytes.Cut(object, []byte(" 0 obj"))
		if number, err := strconv.Atoi(string(head[bytes.LastIndexByte(head, '\n')+1:])); found && err == nil {
			objects[number], _, _ = bytes.Cut(body, []byte(">>stream"))
		}
	}
	return objects
}

// resolve returns a value that is given either by the number of its object or directly.
func (o exportedObjects) resolve(number, direct []byte) []byte {
	if n, err := strconv.Atoi(string(number)); err == nil {
		return o[n]
	}
	return direct
}

// glyphNames reads the Differences of an encoding, such as [29 /f_i /f_l]. A number is the code of the next name.
func (o exportedObjects) glyphNames(number, direct []byte) map[rune]string {
	const maxTokens = 512 // a code and a name for each glyph

	list := differences.FindSubmatch(o.resolve(number, direct))
	if list == nil {
		return nil
	}

	names, next := map[rune]string{}, rune(0)
	for _, token := range differenceToken.FindAll(o.resolve(list[1], list[2]), maxTokens) {
		if token[0] == '/' {
			names[next] = string(token[1:])
			next++
		} else if code, err := strconv.ParseUint(string(token), 10, 8); err == nil {
			next = rune(code)
		}
	}
	return names
}

// namedGlyphsOf returns the text of the glyphs whose names pdfium does not understand. It is empty for a code that
// means different things in two fonts of the same name.
func namedGlyphsOf(exported []byte) map[fontCode]string {
	named := map[fontCode]string{}
	add := func(glyph fontCode, text string) {
		if other, known := named[glyph]; known && other != text {
			text = ""
		}
		named[glyph] = text
	}

	objects := objectsOf(exported)
	for _, object := range objects {
		for _, dictionary := range bytes.Split(object, []byte("/BaseFont"))[1:] {
			match := fontEncoding.FindSubmatch(dictionary)
			if match == nil {
				continue
			}

			font := withoutSubsetTag(strings.ReplaceAll(string(match[1]), "#20", " "))
			for code, name := range objects.glyphNames(match[2], match[3]) {
				if text := textOfGlyphName(name); text != "" {
					add(fontCode{font, code}, text)
				}
			}
		}
	}
	return named
}

// piGlyphs has the names in Linotype's Pi fonts, with which many journals set their symbols. Without them, a dose in
// micrograms reads as one in grams.
var piGlyphs = map[string]string{
	"H9004": "Δ", "H9251": "α", "H9252": "β", "H9253": "γ", "H9254": "δ", "H9261": "λ", "H9262": "μ", "H9263": "ν",
	"H11001": "+", "H11002": "−", "H11003": "×", "H11005": "=", "H11006": "±", "H11011": "∼",
	"H11021": "<", "H11022": ">", "H11032": "′", "H20851": "[", "H20852": "]",
}

// textOfGlyphName returns the letters of a ligature, or a symbol, or "". By the Adobe Glyph List Specification,
// underscores join the components of a name, and a period starts a suffix.
func textOfGlyphName(name string) string {
	name, _, _ = strings.Cut(name, ".")
	if !strings.Contains(name, "_") {
		return piGlyphs[name]
	}

	var text strings.Builder
	for part := range strings.SplitSeq(name, "_") {
		hex, isCode := strings.CutPrefix(part, "uni")
		code, err := strconv.ParseUint(hex, 16, 16)
		switch {
		case isCode && err == nil && unicode.IsGraphic(rune(code)):
			text.WriteRune(rune(code))
		case len(part) == 1 && hasLetter(part), part == "ff", part == "fi", part == "fl":
			text.WriteString(part)
		default:
			return ""
		}
	}
	return text.String()
}
