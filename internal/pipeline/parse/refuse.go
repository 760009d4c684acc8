package parse

import (
	"bytes"
	"slices"
	"strings"
)

// What the owner of a file that is not read can do.
const (
	adviceUnpack     = "extract it and add its files"
	adviceExport     = "export it as PDF"
	adviceTable      = "export its tables as CSV"
	adviceTranscribe = "add a transcript or subtitles (vtt, srt) instead"
	advicePicture    = "convert it to PNG or JPEG for OCR"
	adviceNone       = "it contains no searchable text"
)

// foreign is a kind of file without a parser.
type foreign struct {
	name, advice string
	at           int      // where its sign stands
	signs        []string // first bytes
	extensions   string   // for those without a sign of their own
}

func foreignKinds() []foreign {
	return []foreign{
		{"a gzip archive", adviceUnpack, 0, []string{"\x1F\x8B"}, ""},
		{"a bzip2 archive", adviceUnpack, 4, []string{"1AY&SY"}, ""},
		{"an xz archive", adviceUnpack, 0, []string{"\xFD7zXZ"}, ""},
		{"a Zstandard archive", adviceUnpack, 0, []string{"\x28\xB5\x2F\xFD"}, ""},
		{"a 7z archive", adviceUnpack, 0, []string{"7z\xBC\xAF"}, ""},
		{"a RAR archive", adviceUnpack, 0, []string{"Rar!\x1A"}, ""},
		{"a tar archive", adviceUnpack, 257, []string{"ustar\x00", "ustar  \x00"}, ""},
		{"an Outlook data file (pst, ost)", "export its emails as msg, eml or mbox", 0, []string{"!BDN"}, ""},
		{"a OneNote notebook", adviceExport, 0, []string{"\xE4\x52\x5C\x7B\x8C\xD8", "\xA1\x2F\xFF\x43\xD9\xEF"}, ".one"},
		{"a WordPerfect document", "save it as docx", 0, []string{"\xFFWPC"}, ""},
		{"a Write or Word 2 (or older) document", "save it as docx", 0, []string{"\xDB\xA5", "\x9B\xA5", "\x31\xBE\x00\x00", "\x32\xBE\x00\x00", "\xFE\x37\x00"}, ""},
		{"an Excel 4 (or older) spreadsheet", "save it as xlsx", 0, []string{"\x09\x00\x04\x00", "\x09\x02\x06\x00", "\x09\x04\x06\x00"}, ""},
		{"a PostScript file", "convert it to PDF", 0, []string{"%!PS-Adobe", "\xC5\xD0\xD3\xC6"}, ""},
		{"a DjVu document", "convert it to PDF", 0, []string{"AT&TFORM"}, ""},
		{"a Windows help file (chm)", "extract it and add its pages", 0, []string{"ITSF\x03\x00"}, ""},
		{"a Kindle book", "convert it to EPUB", 60, []string{"BOOKMOBI"}, ".azw .azw3 .kfx"},
		{"a Safari web archive or another property list", "save the page as HTML or PDF", 0, []string{"bplist0"}, ""},
		{"an SQLite database", adviceTable, 0, []string{"SQLite format 3\x00"}, ""},
		{"an Access database", adviceTable, 4, []string{"Standard Jet DB", "Standard ACE DB"}, ""},
		{"a Parquet or Arrow table", adviceTable, 0, []string{"PAR1\x15", "ARROW1\x00"}, ".parquet"},
		{"a dBase or Lotus table", adviceTable, 0, nil, ".dbf .wk1 .wk3 .wk4 .123"},
		{"a truncated or corrupt image", "save it again", 0, []string{"\x89PNG", "\xFF\xD8\xFF"}, ""},
		{"a HEIC or AVIF image", advicePicture, 4, []string{"ftyphei", "ftypmif1", "ftypavi"}, ""},
		{"an image", advicePicture, 0, []string{"8BPS\x00", "\x00\x00\x00\x0CjP  ", "\xD7\xCD\xC6\x9A"}, ".ico .emf .wmf .jxl .raw"},
		{"a video or audio file", adviceTranscribe, 4, []string{"ftypisom", "ftypmp4", "ftypM4", "ftypqt"}, ".mp4 .m4a .m4v .mov .wmv .wma .mpg"},
		{"a video or audio file", adviceTranscribe, 0, []string{"ID3\x02", "ID3\x03", "ID3\x04", "OggS\x00", "fLaC\x00", "\x1A\x45\xDF\xA3"}, ".mp3 .aac .wav .avi"},
		{"an executable", adviceNone, 0, []string{"\x7FELF", "MZ\x90\x00", "\xCA\xFE\xBA\xBE", "\xCF\xFA\xED\xFE", "\x00asm"}, ".exe .dll"},
		{"a font", adviceNone, 0, nil, ".ttf .otf .woff .woff2"},
	}
}

func refuse(name, advice string) error {
	return failf(ReasonUnsupported, "this is %s, which is not supported; %s", name, advice)
}

// refuseBinary gives the error for a source that is no text, and nil for one that is.
func (j *job) refuseBinary() error {
	binary := isBinary(j.head)
	for _, f := range foreignKinds() {
		// Two bytes may also be a letter at the beginning of a text.
		if slices.ContainsFunc(f.signs, func(sign string) bool {
			return (binary || len(sign) > 2) && len(j.head) > f.at && bytes.HasPrefix(j.head[f.at:], []byte(sign))
		}) {
			return refuse(f.name, f.advice)
		}
	}
	if !binary {
		return nil
	}
	for _, f := range foreignKinds() {
		if slices.Contains(strings.Fields(f.extensions), j.extension()) {
			return refuse(f.name, f.advice)
		}
	}
	if j.declaredKind() != kindUnknown {
		return failf(ReasonUnsupported, "the content does not match the file's extension or media type, and may be corrupt or encrypted; save it again from the original application")
	}
	return failf(ReasonUnsupported, "the file is neither text nor a supported document type; %s", adviceExport)
}

// refuse names a zip file that holds none of the formats that are read.
func (a *archive) refuse() error {
	has := func(prefix string) bool {
		for name := range a.byName {
			if strings.HasPrefix(name, prefix) {
				return true
			}
		}
		return false
	}
	switch {
	case has("Index/Document.iwa"), a.has("Index.zip"), a.has("index.apxl"), has("QuickLook/"):
		return refuse("a Pages, Numbers or Keynote document", "export it as docx, xlsx, pptx or PDF")
	case has("visio/"):
		return refuse("a Visio drawing", adviceExport)
	case a.has("FixedDocSeq.fdseq"), a.has("FixedDocumentSequence.fdseq"):
		return refuse("an XPS document", "convert it to PDF")
	case a.has("META-INF/MANIFEST.MF"):
		return refuse("an executable", adviceNone)
	}
	return refuse("a zip archive", adviceUnpack)
}

// refuse names a compound file that holds none of the formats that are read.
func (c *compound) refuse() error {
	switch {
	case c.has("visiodocument"):
		return refuse("a Visio drawing", adviceExport)
	case len(c.names("quill/")) > 0:
		return refuse("a Publisher document", adviceExport)
	case c.has("hwpsummaryinformation"):
		return refuse("a Hangul document (hwp)", adviceExport)
	case c.has("matost"), c.has("wksssworkbook"), c.job.extension() == ".wps":
		return refuse("a Works document", adviceExport)
	case c.job.extension() == ".mpp":
		return refuse("a Microsoft Project file", adviceExport)
	case c.has("drmcontent"):
		return failf(ReasonEncrypted, "the document is protected by rights management (IRM); save an unprotected copy")
	}
	return refuse("a pre-2007 Office file other than Word, Excel, PowerPoint or Outlook", adviceExport)
}
