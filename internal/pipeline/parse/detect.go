package parse

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/frontmatter"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/mail"
	"granary.dev/granary/internal/pipeline/parse/textdoc"
)

// fixedText is the media type of a source that is plain text, whatever its name and content suggest.
const fixedText = "text/plain; format=fixed"

// detect determines the format of the source. Binary formats are detected by content, which overrides the
// declared type. Text formats look alike, so a specific declared type decides, and then the extension.
func detect(j *core.Job) (core.Kind, error) {
	head := make([]byte, min(j.In.Size, core.SniffBytes))
	n, err := j.In.Data.ReadAt(head, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return core.KindUnknown, fmt.Errorf("parse: read source: %w", err)
	}
	head = head[:n]
	j.Head = head

	switch {
	case j.In.MediaType == fixedText && j.Depth == 0:
		return core.KindText, nil
	case j.ReadsArchives() && pipeline.ArchiveType(head) != "" && pipeline.ArchiveType(head) != pipeline.TypeZIP:
		return core.KindArchive, nil
	case pipeline.ArchiveType(head) == "" && isPDF(j): // an archive may begin with an uncompressed PDF
		return core.KindPDF, nil
	case bytes.HasPrefix(head, []byte("PK\x03\x04")), bytes.HasPrefix(head, []byte("PK\x05\x06")):
		return j.DetectArchive()
	case bytes.HasPrefix(head, []byte("\xD0\xCF\x11\xE0\xA1\xB1\x1A\xE1")):
		return j.DetectCompound()
	case strings.HasPrefix(core.FoldHead(head), `{\rtf`):
		return core.KindRTF, nil
	case core.PictureType(head) != "":
		return core.KindPicture, nil
	case mail.IsTNEF(head),
		j.DeclaredKind() != core.KindMarkdown && j.DeclaredKind() != core.KindCode && mail.LooksLikeMail(head):
		return core.KindMail, nil // whatever its name, even if it has unencoded binary attachments
	}
	if err := rejectBinary(j); err != nil {
		return core.KindUnknown, err
	}
	return detectText(j), nil
}

// IsShortText reports whether a source is plain text of up to 16 KiB, or a list of chunks of up to 64 KiB, in
// UTF-8. Their readers only split lines or decode JSON as the API does, so they need no sandbox.
func (p *Parser) IsShortText(ctx context.Context, in Input) bool {
	kind, limit := core.KindText, int64(16<<10)
	if in.MediaType == core.TypeChunks {
		kind, limit = core.KindChunks, 64<<10
	}
	if in.Size > limit {
		return false
	}
	text := make([]byte, in.Size)
	if n, _ := in.Data.ReadAt(text, 0); n < len(text) || !utf8.Valid(text) ||
		slices.ContainsFunc(text, func(b byte) bool { return b < '\t' }) {
		return false // checked first, because detecting a binary format already parses it
	}

	hasFence := bytes.Contains(text, []byte("---")) || bytes.Contains(text, []byte("+++"))
	if hasFence && frontmatter.HasBlock(core.DecodeText(text, "utf-8").Text) {
		return false // a library parses it
	}

	k, err := detect(&core.Job{
		Ctx:           ctx,
		In:            in,
		Limits:        in.Limits.OrDefaults(),
		Formats:       p.formats,
		EmbeddedBytes: new(int64),
	})
	return err == nil && k == kind
}

// isPDF reports whether the source is a PDF. Like viewers, it accepts junk before the "%PDF-" header. A text
// that only mentions the header has no objects after it.
func isPDF(j *core.Job) bool {
	before, after, found := bytes.Cut(j.Head, []byte("%PDF-"))
	if !found || len(before) > 1024 {
		return false
	}
	if core.FoldHead(before) == "" {
		return j.FormatOf(j.DeclaredKind()).Binary || j.DeclaredKind() == core.KindUnknown ||
			bytes.Contains(after, []byte(" obj"))
	}
	return (j.DeclaredKind() == core.KindPDF || core.IsBinary(j.Head) && !mail.LooksLikeMail(j.Head)) &&
		bytes.Contains(after, []byte("obj"))
}

// detectText determines the format of a text source.
func detectText(j *core.Job) core.Kind {
	k, text := j.DeclaredKind(), core.FoldHead(j.Head)
	if k != core.KindUnknown && !j.FormatOf(k).Binary {
		if (k == core.KindJSON || k == core.KindCSV) && core.LooksLikeHTML(text) {
			return core.KindHTML // typically an error page that was saved in place of the data
		}
		return k
	}
	if sniffed := sniffText(text); sniffed != core.KindText || k != core.KindXLS {
		return sniffed
	}
	if strings.Contains(text, "<table") {
		return core.KindHTML
	}
	return core.KindCSV
}

// sniffText detects a text format by its first bytes. It uses only signatures that prose does not have.
func sniffText(text string) core.Kind {
	switch {
	case core.LooksLikeHTML(text):
		return core.KindHTML
	case strings.HasPrefix(text, "<?xml"):
		return core.KindXML
	case textdoc.LooksLikeCards(text):
		return core.KindCards
	case looksLikeJSON(text):
		return core.KindJSON
	}
	return core.KindText
}

func looksLikeJSON(text string) bool {
	if len(text) < 2 {
		return false
	}
	next := strings.TrimLeft(text[1:], " \t\r\n")
	switch text[0] {
	case '{':
		return strings.HasPrefix(next, `"`) || strings.HasPrefix(next, "}")
	case '[':
		return next != "" && strings.ContainsRune(`{["`, rune(next[0]))
	}
	return false
}
