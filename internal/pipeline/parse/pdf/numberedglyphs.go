package pdf

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/klippa-app/go-pdfium/requests"
	"golang.org/x/text/encoding/charmap"

	"granary.dev/granary/internal/lazyregexp"
)

// Old printer drivers number glyphs in order of appearance, and name each after its real code: "65", "C65" or "G41"
// for "A". Their fonts often have no name by which a character's font could be told. So the exported page gets a
// ToUnicode map for each font, and is read again.

var (
	decimalGlyph = lazyregexp.New(`^[A-Za-z]{0,2}(\d{1,4})$`)
	hexGlyph     = lazyregexp.New(`^[A-Za-z]?([0-9A-Fa-f]{2})$`)
	anyEncoding  = lazyregexp.New(`/Encoding(?: (\d+) 0 R|(<<[^>]*))`)
)

// readByGlyphNumbers returns the lines of the garbled page with a zero-based index, or nil if they stay unreadable.
func (d *pdfDoc) readByGlyphNumbers(index int) []pdfLine {
	const maxFailures = 3 // in a row; the pages of a document mostly have the same fonts
	if d.glyphNames.failures == maxFailures {
		return nil
	}

	lines := d.readRepairedPage(withUnicodeMaps(d.exportPage(index)))
	if !areReadable(lines) {
		d.glyphNames.failures++
		return nil
	}
	d.glyphNames.failures = 0
	return lines
}

// readRepairedPage returns the lines of a PDF with one page, or nil.
func (d *pdfDoc) readRepairedPage(file []byte) []pdfLine {
	if file == nil {
		return nil
	}
	doc, err := d.inst.OpenDocument(&requests.OpenDocument{File: &file})
	if err != nil {
		return nil
	}
	defer func() { _, _ = d.inst.FPDF_CloseDocument(&requests.FPDF_CloseDocument{Document: doc.Document}) }()

	loaded, err := d.inst.FPDF_LoadPage(&requests.FPDF_LoadPage{Document: doc.Document})
	if err != nil {
		return nil
	}
	defer func() { _, _ = d.inst.FPDF_ClosePage(&requests.FPDF_ClosePage{Page: loaded.Page}) }()

	p := &pdfPage{inst: d.inst, page: requests.Page{ByReference: &loaded.Page}}
	defer func() { _ = p.closeText() }()
	repaired := &pdfDoc{job: d.job, inst: d.inst, source: d.source, ref: doc.Document}
	if repaired.loadText(p, 0) != nil {
		return nil
	}

	p.markSuperscripts()
	lines := p.lines()
	if p.garbledShare() >= ocrGarbledShare {
		return nil
	}
	p.markStamps(lines)
	return lines
}

// areReadable reports whether most words of the lines look like words. Numbers may also be mere indexes of glyphs.
func areReadable(lines []pdfLine) bool {
	readable, all := 0, 0
	for _, l := range lines {
		for word := range strings.FieldsSeq(l.text) {
			all++
			if looksLikeWord(word) {
				readable++
			}
		}
	}
	return 2*readable > all
}

// withUnicodeMaps adds a ToUnicode map to each font with numbered glyphs. It returns nil if there is none.
func withUnicodeMaps(exported []byte) []byte {
	objects := objectsOf(exported)
	_, trailer, _ := bytes.Cut(exported[max(bytes.LastIndex(exported, []byte("endobj")), 0):], []byte("trailer"))
	trailer, _, _ = bytes.Cut(trailer, []byte("startxref"))

	var update []byte
	numbers := slices.Sorted(maps.Keys(objects))
	for i, number := range numbers {
		font := objects[number]
		encoding := anyEncoding.FindSubmatch(font)
		if encoding == nil || bytes.Contains(font, []byte("/ToUnicode")) {
			continue
		}

		if cmap := cmapOf(objects.glyphNames(encoding[1], encoding[2])); cmap != "" {
			free := numbers[len(numbers)-1] + 1 + i
			font = bytes.Replace(font, []byte("/Encoding"), fmt.Appendf(nil, "/ToUnicode %d 0 R/Encoding", free), 1)
			update = fmt.Appendf(update, "\n%d 0 obj%sendobj\n", number, font)
			update = fmt.Appendf(
				update,
				"%d 0 obj\n<</Length %d>>stream\n%s\nendstream\nendobj\n",
				free,
				len(cmap),
				cmap,
			)
		}
	}
	if update == nil {
		return nil
	}

	// Without a cross-reference table, pdfium scans the file, and takes the last version of each object.
	body := exported[:bytes.LastIndex(exported, []byte("endobj"))+len("endobj")]
	return slices.Concat(body, update, []byte("trailer"), trailer)
}

// cmapOf returns the ToUnicode map of glyphs whose names are numbers or letters. It returns "" if the names only
// repeat the codes.
func cmapOf(names map[rune]string) string {
	pattern, base := decimalGlyph, 10
	for _, name := range names {
		if hexGlyph.MatchString(name) && !decimalGlyph.MatchString(name) && name != "ff" {
			pattern, base = hexGlyph, 16
		}
	}

	var entries []string
	differs := false
	for _, code := range slices.Sorted(maps.Keys(names)) {
		name, value := names[code], uint64(0)
		if match := pattern.FindStringSubmatch(name); match != nil {
			value, _ = strconv.ParseUint(match[1], base, 16) // the pattern admits only numbers
		} else if len(name) == 1 {
			value = uint64(name[0])
		}

		if value >= ' ' && value <= 0xFF {
			entries = append(entries, fmt.Sprintf("<%02X> <%04X>", code, charmap.Windows1252.DecodeByte(byte(value))))
			differs = differs || rune(value) != code
		}
	}

	if !differs {
		return ""
	}
	return fmt.Sprintf("begincmap %d beginbfchar %s endbfchar endcmap", len(entries), strings.Join(entries, " "))
}
