package parse

import (
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/htmldoc"
	"granary.dev/granary/internal/pipeline/parse/mail"
	"granary.dev/granary/internal/pipeline/parse/office"
	"granary.dev/granary/internal/pipeline/parse/pdf"
	"granary.dev/granary/internal/pipeline/parse/textdoc"
)

// formats is the table of all formats. It omits text/plain and application/octet-stream, which servers send for
// unknown types, so that the extension decides for these.
func formats(engine *pdf.Engine) []core.Format {
	return []core.Format{
		{Extensions: ".txt .text .log", ReadText: textdoc.ParsePlain},
		{
			Extensions: ".md .markdown .mdown .mkd .mdx",
			MediaTypes: []string{core.TypeMarkdown, "text/x-markdown"},
			ReadText:   textdoc.ParseMarkdown,
			Verbose:    true,
		},
		{
			Extensions: ".html .htm .xhtml",
			MediaTypes: []string{core.TypeHTML, "application/xhtml+xml"},
			ReadText:   htmldoc.Parse,
			Verbose:    true,
		},
		{
			Extensions: ".csv .tsv .tab",
			MediaTypes: []string{core.TypeCSV, core.TypeTSV, "application/csv"},
			ReadText:   textdoc.ParseCSV,
		},
		{
			Extensions: ".json .jsonc .jsonl .ndjson .geojson",
			MediaTypes: []string{
				core.TypeJSON,
				core.TypeJSONL,
				"application/jsonl",
				"application/x-jsonlines",
				"text/json",
			},
			ReadText: textdoc.ParseJSON,
		},
		{Extensions: ".chunks", MediaTypes: []string{core.TypeChunks}, ReadText: textdoc.ParseChunks},
		{
			Extensions: ".xml .rss .atom .opml .enex .svg .xsd .xsl .fodt .fods .fodp",
			MediaTypes: []string{core.TypeXML, "text/xml", "text/x-opml"},
			ReadText:   parseXML,
			Verbose:    true,
		},
		{
			Extensions: ".go",
			MediaTypes: []string{
				core.TypeCode,
				"application/javascript",
				"text/javascript",
				"text/css",
				"application/sql",
			},
			ReadText: textdoc.ParseCode,
		}, // and other languages
		{Extensions: ".ipynb", MediaTypes: []string{core.TypeNotebook}, ReadText: textdoc.ParseNotebook, Verbose: true},
		{Extensions: ".vtt .srt", MediaTypes: []string{core.TypeVTT, core.TypeSRT}, ReadText: textdoc.ParseSubtitles},
		{
			Extensions: ".ics .ical .vcs .vcf .vcard",
			MediaTypes: []string{
				core.TypeCalendar,
				core.TypeVCard,
				"text/x-vcard",
				"text/x-vcalendar",
				"application/ics",
			},
			Read: textdoc.ParseCards,
		},
		{
			Extensions: ".org .rst .adoc .asciidoc .tex .latex",
			MediaTypes: []string{core.TypeOrg, core.TypeRST, core.TypeAsciiDoc, core.TypeTeX, "application/x-tex"},
			ReadText:   textdoc.ParseMarkup,
		},
		{
			Extensions: ".eml .emlx .mbox .mht .mhtml",
			MediaTypes: []string{core.TypeMail, core.TypeMbox, core.TypeMHTML, "application/x-mimearchive"},
			Read:       mail.Parse,
		},
		{Extensions: ".pdf", MediaTypes: []string{core.TypePDF, "application/x-pdf"}, Read: engine.Parse, Binary: true},
		{Extensions: ".docx .docm .dotx", MediaTypes: []string{core.TypeDOCX}, Read: office.ParseDOCX, Binary: true},
		{
			Extensions: ".pptx .pptm .ppsx .potx",
			MediaTypes: []string{core.TypePPTX},
			Read:       office.ParsePPTX,
			Binary:     true,
		},
		{Extensions: ".xlsx .xlsm .xltx", MediaTypes: []string{core.TypeXLSX}, Read: office.ParseXLSX, Binary: true},
		{Extensions: ".xlsb", MediaTypes: []string{core.TypeXLSB}, Read: office.ParseXLSB, Binary: true},
		{Extensions: ".epub", MediaTypes: []string{core.TypeEPUB}, Read: htmldoc.ParseEPUB, Binary: true},
		{
			Extensions: ".odt .ods .odp",
			MediaTypes: []string{core.TypeODT, core.TypeODS, core.TypeODP},
			Read:       office.ParseODF,
			Binary:     true,
		},
		{Extensions: ".rtf", MediaTypes: []string{core.TypeRTF, "text/rtf"}, Read: office.ParseRTF, Binary: true},
		{Extensions: ".doc", MediaTypes: []string{core.TypeDOC}, Read: office.ParseDOC, Binary: true},
		{Extensions: ".xls", MediaTypes: []string{core.TypeXLS}, Read: office.ParseXLS, Binary: true},
		{Extensions: ".ppt .pps", MediaTypes: []string{core.TypePPT}, Read: office.ParsePPT, Binary: true},
		{Extensions: ".msg", MediaTypes: []string{core.TypeMSG}, Read: mail.ParseMSG, Binary: true},
		{Extensions: string(core.KindArchive), Read: parseArchive, Binary: true},
		{Extensions: string(core.KindPicture), Read: pdf.ParsePicture, Binary: true},
	}
}
