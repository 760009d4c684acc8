package core

import "strings"

// Advice that the error for an unsupported file gives to the user.
const (
	AdviceUnpack     = "extract it and add its files"
	AdviceExport     = "export it as PDF"
	AdviceTable      = "export its tables as CSV"
	AdviceTranscribe = "add it on its own as MP3 or MP4 to have it transcribed, or add its transcript"
	AdviceImage      = "convert it to PNG or JPEG for OCR"
	AdviceNone       = "it contains no searchable text"
)

// Unsupported is the error for an unsupported file type.
func Unsupported(name, advice string) error {
	return Failf(ReasonUnsupported, "this is %s, which is not supported; %s", name, advice)
}

// unsupportedError returns the error for a ZIP file of no supported format, and names the format if possible.
// It returns nil for a plain archive, unless that is embedded in a file other than an email or is declared as a
// document.
func (a *Archive) unsupportedError() error {
	has := func(prefix string) bool {
		for name := range a.byName {
			if strings.HasPrefix(name, prefix) {
				return true
			}
		}
		return false
	}
	switch {
	case has("Index/Document.iwa"), a.byName["Index.zip"] != nil, a.Has("index.apxl"), has("QuickLook/"):
		return Unsupported("a Pages, Numbers or Keynote document", "export it as docx, xlsx, pptx or PDF")
	case has("visio/"):
		return Unsupported("a Visio drawing", AdviceExport)
	case a.Has("FixedDocSeq.fdseq"), a.Has("FixedDocumentSequence.fdseq"):
		return Unsupported("an XPS document", "convert it to PDF")
	case a.Has("META-INF/MANIFEST.MF"):
		return Unsupported("an executable", AdviceNone)
	case a.Job.ReadsArchives() && !a.Has("[Content_Types].xml") && (a.Job.DeclaredKind() == KindArchive || !a.Job.FormatOf(a.Job.DeclaredKind()).Binary):
		return nil
	}
	return Unsupported("a zip archive", AdviceUnpack)
}

// unsupportedError returns the error for a compound file of no supported format, and names the format if possible.
func (c *Compound) unsupportedError() error {
	switch {
	case c.Has("visiodocument"):
		return Unsupported("a Visio drawing", AdviceExport)
	case len(c.Names("quill/")) > 0:
		return Unsupported("a Publisher document", AdviceExport)
	case c.Has("hwpsummaryinformation"):
		return Unsupported("a Hangul document (hwp)", AdviceExport)
	case c.Has("matost"), c.Has("wksssworkbook"), c.Job.Extension() == ".wps":
		return Unsupported("a Works document", AdviceExport)
	case c.Job.Extension() == ".mpp":
		return Unsupported("a Microsoft Project file", AdviceExport)
	case c.Has("drmcontent"):
		return Failf(ReasonEncrypted, "the document is protected by rights management (IRM); save an unprotected copy")
	}
	return Unsupported("a pre-2007 Office file other than Word, Excel, PowerPoint or Outlook", AdviceExport)
}
