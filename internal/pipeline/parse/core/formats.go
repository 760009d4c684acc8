package core

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline"
)

// Kind identifies a format by the first of its extensions.
type Kind string

// Kinds that are detected by content, or that a reader refers to. Other formats need no constant.
const (
	KindUnknown  Kind = ""
	KindText     Kind = ".txt"
	KindMarkdown Kind = ".md"
	KindHTML     Kind = ".html"
	KindCSV      Kind = ".csv"
	KindJSON     Kind = ".json"
	KindChunks   Kind = ".chunks"
	KindXML      Kind = ".xml"
	KindCode     Kind = ".go"
	KindMarkup   Kind = ".org"
	KindCards    Kind = ".ics"
	KindMail     Kind = ".eml"
	KindPDF      Kind = ".pdf"
	KindDOCX     Kind = ".docx"
	KindPPTX     Kind = ".pptx"
	KindXLSX     Kind = ".xlsx"
	KindXLSB     Kind = ".xlsb"
	KindEPUB     Kind = ".epub"
	KindODF      Kind = ".odt"
	KindRTF      Kind = ".rtf"
	KindDOC      Kind = ".doc"
	KindXLS      Kind = ".xls"
	KindPPT      Kind = ".ppt"
	KindMSG      Kind = ".msg"
	KindArchive  Kind = ".zip"
	KindPicture  Kind = "picture" // detected only by content
)

// Media types as they are reported in Parsed.MediaType.
const (
	TypePlain    = "text/plain"
	TypeMarkdown = "text/markdown"
	TypeHTML     = "text/html"
	TypePDF      = "application/pdf"
	TypeDOCX     = "application/vnd.openxmlformats-officedocument.wordprocessingml.document"
	TypePPTX     = "application/vnd.openxmlformats-officedocument.presentationml.presentation"
	TypeXLSX     = "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet"
	TypeXLSB     = "application/vnd.ms-excel.sheet.binary.macroenabled.12"
	TypeCSV      = "text/csv"
	TypeTSV      = "text/tab-separated-values"
	TypeJSON     = "application/json"
	TypeJSONL    = "application/x-ndjson"
	TypeChunks   = "application/vnd.granary.chunks+json"
	TypeXML      = "application/xml"
	TypeEPUB     = "application/epub+zip"
	TypeCode     = "text/x-source"
	TypeODT      = "application/vnd.oasis.opendocument.text"
	TypeODS      = "application/vnd.oasis.opendocument.spreadsheet"
	TypeODP      = "application/vnd.oasis.opendocument.presentation"
	TypeRTF      = "application/rtf"
	TypeDOC      = "application/msword"
	TypeXLS      = "application/vnd.ms-excel"
	TypePPT      = "application/vnd.ms-powerpoint"
	TypeMail     = "message/rfc822"
	TypeMbox     = "application/mbox"
	TypeMSG      = "application/vnd.ms-outlook"
	TypeMHTML    = "multipart/related"
	TypeNotebook = "application/x-ipynb+json"
	TypeVTT      = "text/vtt"
	TypeSRT      = "application/x-subrip"
	TypeCalendar = "text/calendar"
	TypeVCard    = "text/vcard"
	TypeOrg      = "text/x-org"
	TypeRST      = "text/x-rst"
	TypeAsciiDoc = "text/asciidoc"
	TypeTeX      = "text/x-tex"
)

// Format is a row of the table of formats. It sets either Read or ReadText.
type Format struct {
	Extensions string // separated by spaces; the first is the format's kind
	MediaTypes []string
	Read       func(*Job) (*pipeline.Parsed, error)
	ReadText   func(*Job, Decoded) (*pipeline.Parsed, error) // gets the whole source, decoded
	Binary     bool                                          // only the content can select it, not a name or media type
	Verbose    bool                                          // mostly markup, so the source may be larger than the limit on text
}

func (f Format) kind() Kind {
	first, _, _ := strings.Cut(f.Extensions, " ")
	return Kind(first)
}

// FormatOf returns the format of a kind, or the zero Format if the kind is unknown.
func (j *Job) FormatOf(k Kind) Format {
	for _, f := range j.Formats {
		if f.kind() == k {
			return f
		}
	}
	return Format{}
}

// KindOfMediaType finds the format of a media type without parameters.
func (j *Job) KindOfMediaType(t string) Kind {
	for _, f := range j.Formats {
		if slices.Contains(f.MediaTypes, t) {
			return f.kind()
		}
	}
	switch {
	case strings.HasSuffix(t, "+json"):
		return KindJSON
	case strings.HasSuffix(t, "+xml"):
		return KindXML
	}
	return KindUnknown
}

// KindOfExtension finds the format of an extension in lower case.
func (j *Job) KindOfExtension(ext string) (Kind, bool) {
	for _, f := range j.Formats {
		if ext != "" && strings.Contains(f.Extensions, ext) && slices.Contains(strings.Fields(f.Extensions), ext) {
			return f.kind(), true
		}
	}
	return KindCode, LanguageOfExtension(ext) != ""
}
