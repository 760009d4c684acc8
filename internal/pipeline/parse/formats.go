package parse

import (
	"slices"
	"strings"
)

// kind is a type of source that has a parser.
type kind uint8

const (
	kindUnknown kind = iota

	// Texts, which are told by what they are called.
	kindText
	kindMarkdown
	kindHTML
	kindCSV
	kindJSON
	kindXML
	kindCode
	kindNotebook
	kindSubtitles
	kindMarkup // Org, reStructuredText, AsciiDoc, LaTeX
	kindMail   // and pages that were saved as one

	// Those that only their content tells.
	kindPDF
	kindDOCX
	kindPPTX
	kindXLSX
	kindXLSB
	kindEPUB
	kindODF
	kindRTF
	kindDOC
	kindXLS
	kindPPT
	kindMSG
	kindPicture
)

func (k kind) isBinary() bool { return k >= kindPDF }

// Media types as they are reported in Parsed.MediaType.
const (
	typePlain    = "text/plain"
	typeMarkdown = "text/markdown"
	typeHTML     = "text/html"
	typePDF      = "application/pdf"
	typeDOCX     = "application/vnd.openxmlformats-officedocument.wordprocessingml.document"
	typePPTX     = "application/vnd.openxmlformats-officedocument.presentationml.presentation"
	typeXLSX     = "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet"
	typeXLSB     = "application/vnd.ms-excel.sheet.binary.macroenabled.12"
	typeCSV      = "text/csv"
	typeTSV      = "text/tab-separated-values"
	typeJSON     = "application/json"
	typeJSONL    = "application/x-ndjson"
	typeXML      = "application/xml"
	typeEPUB     = "application/epub+zip"
	typeCode     = "text/x-source"
	typeODT      = "application/vnd.oasis.opendocument.text"
	typeODS      = "application/vnd.oasis.opendocument.spreadsheet"
	typeODP      = "application/vnd.oasis.opendocument.presentation"
	typeRTF      = "application/rtf"
	typeDOC      = "application/msword"
	typeXLS      = "application/vnd.ms-excel"
	typePPT      = "application/vnd.ms-powerpoint"
	typeMail     = "message/rfc822"
	typeMbox     = "application/mbox"
	typeMSG      = "application/vnd.ms-outlook"
	typeMHTML    = "multipart/related"
	typeNotebook = "application/x-ipynb+json"
	typeVTT      = "text/vtt"
	typeSRT      = "application/x-subrip"
	typeOrg      = "text/x-org"
	typeRST      = "text/x-rst"
	typeAsciiDoc = "text/asciidoc"
	typeTeX      = "text/x-tex"
)

// format is what a kind is called.
type format struct {
	kind       kind
	extensions string
	mediaTypes []string
}

// formats lacks text/plain and application/octet-stream: servers say these when they do not
// know, so the extension decides then.
func formats() []format {
	return []format{
		{kindText, ".txt .text .log", nil},
		{kindMarkdown, ".md .markdown .mdown .mkd .mdx", []string{typeMarkdown, "text/x-markdown"}},
		{kindHTML, ".html .htm .xhtml", []string{typeHTML, "application/xhtml+xml"}},
		{kindCSV, ".csv .tsv .tab", []string{typeCSV, typeTSV, "application/csv"}},
		{kindJSON, ".json .jsonc .jsonl .ndjson .geojson", []string{typeJSON, typeJSONL, "application/jsonl", "application/x-jsonlines", "text/json"}},
		{kindXML, ".xml .rss .atom .opml .svg .xsd .xsl .fodt .fods .fodp", []string{typeXML, "text/xml", "text/x-opml"}},
		{kindCode, "", []string{typeCode, "application/javascript", "text/javascript", "text/css", "application/sql"}},
		{kindNotebook, ".ipynb", []string{typeNotebook}},
		{kindSubtitles, ".vtt .srt", []string{typeVTT, typeSRT}},
		{kindMarkup, ".org .rst .adoc .asciidoc .tex .latex", []string{typeOrg, typeRST, typeAsciiDoc, typeTeX, "application/x-tex"}},
		{kindMail, ".eml .emlx .mbox .mht .mhtml", []string{typeMail, typeMbox, typeMHTML, "application/x-mimearchive"}},
		{kindPDF, ".pdf", []string{typePDF, "application/x-pdf"}},
		{kindDOCX, ".docx .docm .dotx", []string{typeDOCX}},
		{kindPPTX, ".pptx .pptm .ppsx .potx", []string{typePPTX}},
		{kindXLSX, ".xlsx .xlsm .xltx", []string{typeXLSX}},
		{kindXLSB, ".xlsb", []string{typeXLSB}},
		{kindEPUB, ".epub", []string{typeEPUB}},
		{kindODF, ".odt .ods .odp", []string{typeODT, typeODS, typeODP}},
		{kindRTF, ".rtf", []string{typeRTF, "text/rtf"}},
		{kindDOC, ".doc", []string{typeDOC}},
		{kindXLS, ".xls", []string{typeXLS}},
		{kindPPT, ".ppt .pps", []string{typePPT}},
		{kindMSG, ".msg", []string{typeMSG}},
	}
}

func kindOfMediaType(t string) kind {
	for _, f := range formats() {
		if slices.Contains(f.mediaTypes, t) {
			return f.kind
		}
	}
	switch {
	case strings.HasSuffix(t, "+json"):
		return kindJSON
	case strings.HasSuffix(t, "+xml"):
		return kindXML
	}
	return kindUnknown
}

func kindOfExtension(ext string) (kind, bool) {
	for _, f := range formats() {
		if slices.Contains(strings.Fields(f.extensions), ext) {
			return f.kind, true
		}
	}
	return kindCode, languageOfExtension(ext) != ""
}
