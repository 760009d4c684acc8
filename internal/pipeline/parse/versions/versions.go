// Package versions numbers the readers of file types. A document records the version that has read it, so that an
// upgrade can tell which documents would get better text.
//
// Raise a reader's version, once for each release, when it gives other text for some file. The package's test fails
// if a reader's code has changed and nobody has decided that. Granary 0.7.0 and earlier have version 0 of all readers.
package versions

import (
	"strings"

	"granary.dev/granary/internal/pipeline/parse/core"
)

const (
	pdf      = 1 // also image files, whose scans get the same layout
	word     = 2
	slides   = 2
	sheets   = 2
	csv      = 2
	html     = 2
	markup   = 2 // Org, reStructuredText, AsciiDoc, TeX and notebooks
	markdown = 0
	text     = 0 // all other text formats
	mail     = 0 // without attachments
)

// Of returns the version of the reader that gives a media type. It is 0 for records, supplied chunks, recordings and
// archives, whose members are documents of their own.
func Of(mediaType string) int {
	if MayBeScan(mediaType) {
		return pdf
	}

	switch mediaType {
	case core.TypeDOCX, core.TypeDOC, core.TypeODT, core.TypeRTF:
		return word
	case core.TypePPTX, core.TypePPT, core.TypeODP, "application/vnd.oasis.opendocument.graphics":
		return slides
	case core.TypeXLSX, core.TypeXLSB, core.TypeXLS, core.TypeODS:
		return sheets
	case core.TypeCSV, core.TypeTSV:
		return csv
	case core.TypeHTML, core.TypeEPUB, "application/enex+xml":
		return html
	case core.TypeOrg, core.TypeRST, core.TypeAsciiDoc, core.TypeTeX, core.TypeNotebook:
		return markup
	case core.TypeMarkdown:
		return markdown
	case core.TypePlain, core.TypeCode, core.TypeJSON, core.TypeJSONL, core.TypeXML, core.TypeVTT,
		core.TypeSRT, core.TypeCalendar, core.TypeVCard:
		return text

	// The sum rises with the reader of anything that the file may contain.
	case core.TypeMHTML:
		return mail + html
	case core.TypeMail, core.TypeMbox, core.TypeMSG:
		return mail + pdf + word + slides + sheets + csv + html + markup + markdown + text
	}
	return 0
}

// MayBeScan reports whether the reader of a media type may send each page to OCR.
func MayBeScan(mediaType string) bool {
	return mediaType == core.TypePDF || strings.HasPrefix(mediaType, "image/")
}

// MayEmbedScans reports whether the reader of a media type sends embedded pictures to OCR.
func MayEmbedScans(mediaType string) bool {
	switch mediaType {
	case core.TypeDOCX, core.TypePPTX, core.TypeMail, core.TypeMbox, core.TypeMSG:
		return true
	}
	return false
}
