package parse

import (
	"bytes"
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// unsupportedFormat is a file format that has no parser.
type unsupportedFormat struct {
	name, advice string
	at           int      // offset of its signature
	signatures   []string // magic bytes
	extensions   string   // for files without a signature
}

func unsupportedFormats() []unsupportedFormat {
	return []unsupportedFormat{
		{"a gzip archive", core.AdviceUnpack, 0, []string{"\x1F\x8B"}, ""},
		{"a bzip2 archive", core.AdviceUnpack, 4, []string{"1AY&SY"}, ""},
		{"an xz archive", core.AdviceUnpack, 0, []string{"\xFD7zXZ"}, ""},
		{"a Zstandard archive", core.AdviceUnpack, 0, []string{"\x28\xB5\x2F\xFD"}, ""},
		{"a 7z archive", core.AdviceUnpack, 0, []string{"7z\xBC\xAF"}, ""},
		{"a RAR archive", core.AdviceUnpack, 0, []string{"Rar!\x1A"}, ""},
		{"a tar archive", core.AdviceUnpack, 257, []string{"ustar\x00", "ustar  \x00"}, ""},
		{"an Outlook data file (pst, ost)", "export its emails as msg, eml or mbox", 0, []string{"!BDN"}, ""},
		{
			"a OneNote notebook",
			core.AdviceExport,
			0,
			[]string{"\xE4\x52\x5C\x7B\x8C\xD8", "\xA1\x2F\xFF\x43\xD9\xEF"},
			".one",
		},
		{"a WordPerfect document", "save it as docx", 0, []string{"\xFFWPC"}, ""},
		{
			"a Write or Word 2 (or older) document",
			"save it as docx",
			0,
			[]string{"\xDB\xA5", "\x9B\xA5", "\x31\xBE\x00\x00", "\x32\xBE\x00\x00", "\xFE\x37\x00"},
			"",
		},
		{
			"an Excel 4 (or older) spreadsheet",
			"save it as xlsx",
			0,
			[]string{"\x09\x00\x04\x00", "\x09\x02\x06\x00", "\x09\x04\x06\x00"},
			"",
		},
		{"a PostScript file", "convert it to PDF", 0, []string{"%!PS-Adobe", "\xC5\xD0\xD3\xC6"}, ""},
		{"a DjVu document", "convert it to PDF", 0, []string{"AT&TFORM"}, ""},
		{"a Windows help file (chm)", "extract it and add its pages", 0, []string{"ITSF\x03\x00"}, ""},
		{"a Kindle book", "convert it to EPUB", 60, []string{"BOOKMOBI"}, ".azw .azw3 .kfx"},
		{"a Safari web archive or another property list", "save the page as HTML or PDF", 0, []string{"bplist0"}, ""},
		{"an SQLite database", core.AdviceTable, 0, []string{"SQLite format 3\x00"}, ""},
		{"an Access database", core.AdviceTable, 4, []string{"Standard Jet DB", "Standard ACE DB"}, ""},
		{"a Parquet or Arrow table", core.AdviceTable, 0, []string{"PAR1\x15", "ARROW1\x00"}, ".parquet"},
		{"a dBase or Lotus table", core.AdviceTable, 0, nil, ".dbf .wk1 .wk3 .wk4 .123"},
		{"a truncated or corrupt image", "save it again", 0, []string{"\x89PNG", "\xFF\xD8\xFF"}, ""},
		{"a HEIC or AVIF image", core.AdviceImage, 4, []string{"ftyphei", "ftypmif1", "ftypavi"}, ""},
		{
			"an image",
			core.AdviceImage,
			0,
			[]string{"8BPS\x00", "\x00\x00\x00\x0CjP  ", "\xD7\xCD\xC6\x9A"},
			".ico .emf .wmf .jxl .raw",
		},
		{
			"an embedded or unrecognized recording",
			core.AdviceTranscribe,
			4,
			[]string{"ftypisom", "ftypmp4", "ftypM4", "ftypqt"},
			".mp4 .m4a .m4v .mov .wmv .wma .mpg",
		},
		{
			"an embedded or unrecognized recording",
			core.AdviceTranscribe,
			0,
			[]string{"ID3\x02", "ID3\x03", "ID3\x04", "OggS\x00", "fLaC\x00", "\x1A\x45\xDF\xA3"},
			".mp3 .aac .wav .avi",
		},
		{"an MPEG transport stream", "convert it to MP4 to have it transcribed", 0, nil, ".ts .mts .m2ts"},
		{
			"an executable",
			core.AdviceNone,
			0,
			[]string{"\x7FELF", "MZ\x90\x00", "\xCA\xFE\xBA\xBE", "\xCF\xFA\xED\xFE", "\x00asm"},
			".exe .dll",
		},
		{"a font", core.AdviceNone, 0, nil, ".ttf .otf .woff .woff2"},
	}
}

// rejectBinary returns the error for a binary source of an unsupported format, and nil for text.
func rejectBinary(j *core.Job) error {
	binary := core.IsBinary(j.Head)
	for _, f := range unsupportedFormats() {
		// A two-byte signature could also be a character at the start of a text.
		if slices.ContainsFunc(f.signatures, func(signature string) bool {
			return (binary || len(signature) > 2) && len(j.Head) > f.at &&
				bytes.HasPrefix(j.Head[f.at:], []byte(signature))
		}) {
			return core.Unsupported(f.name, f.advice)
		}
	}
	if !binary {
		return nil
	}
	for _, f := range unsupportedFormats() {
		if slices.Contains(strings.Fields(f.extensions), j.Extension()) {
			return core.Unsupported(f.name, f.advice)
		}
	}
	if j.DeclaredKind() != core.KindUnknown {
		return core.Failf(
			core.ReasonUnsupported,
			"the content does not match the file's extension or media type, and may be corrupt or encrypted; save it again from the original application",
		)
	}
	return core.Failf(core.ReasonUnsupported, "the file is neither text nor a supported document type; %s",
		core.AdviceExport)
}
