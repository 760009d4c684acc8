package mail

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/htmldoc"
	"granary.dev/granary/internal/pipeline/parse/textdoc"
)

// maxMailWarnings is the number of warnings that a document keeps, minus one that counts the omitted ones.
const maxMailWarnings = 19

// mailFile is an attachment.
type mailFile struct {
	name, mediaType string
	data            []byte
	load            func() ([]byte, error)           // instead of data, so that one at a time is in memory
	parse           func() (*pipeline.Parsed, error) // instead of both, for an embedded message that has no bytes of its own
}

// mailContent holds the bodies and attachments of an email, in any of the supported formats.
type mailContent struct {
	bodies   []*pipeline.Parsed
	files    []mailFile
	pictures []mailFile // inline images
}

// mailWriter builds the text of one email, or of all emails in a mailbox.
type mailWriter struct {
	job      *core.Job
	b        *core.Builder
	warnings []string
	omitted  int             // number of warnings beyond maxMailWarnings
	pictures map[string]bool // ids of the inline images so far
	charset  string          // charset of the last body that declared one

	// The remaining budget of text and blocks for attachments. The emails' own text has priority.
	budgetBytes, budgetBlocks int

	parts, bodyBytes int // number of parts and bytes of body text in the current email
}

func newMailWriter(j *core.Job) *mailWriter {
	return &mailWriter{
		job:          j,
		b:            j.NewBuilder(),
		pictures:     map[string]bool{},
		budgetBytes:  j.Limits.TextBytes,
		budgetBlocks: j.Limits.Blocks,
	}
}

// Parse reads an email, an mbox mailbox, a winmail.dat or an MHTML page.
func Parse(j *core.Job) (*pipeline.Parsed, error) {
	if IsTNEF(j.Head) {
		return parseTNEF(j)
	}
	if line, rest := cutMailLine(trimMailStart(j.Head)); len(rest) > 0 && isMboxLine(line) &&
		(hasTimeOfDay(line) || readMIME(rest).isMail()) {
		return parseMbox(j)
	}
	data, err := j.ReadFirst(min(j.In.Size, j.Limits.WholeBytes))
	if err != nil {
		return nil, err
	}
	w := newMailWriter(j)
	if j.In.Size > j.Limits.WholeBytes {
		w.warnTruncated()
	}
	root := readMIME(normalizeMail(data))
	if !root.isMail() {
		return parseWithoutHeader(j, data)
	}
	if isSavedPage(j, root) {
		return w.savedPage(root)
	}
	head, err := w.mime(root)
	if err != nil {
		return nil, err
	}
	return w.done(core.TypeMail, head), nil
}

// normalizeMail normalizes a saved email: it converts UTF-16 and classic Mac line endings, and removes the wrappers
// of Apple Mail and mbox.
func normalizeMail(data []byte) []byte {
	if core.WideCharset(data) != "" {
		data = []byte(core.DecodeText(data, "").Text)
	}
	if !bytes.Contains(data[:min(len(data), 2000)], []byte("\n")) && bytes.Contains(data, []byte("\r")) {
		data = bytes.ReplaceAll(bytes.ReplaceAll(data, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
	}
	data = unwrapEMLX(trimMailStart(data))
	if line, rest := cutMailLine(data); isMboxLine(bytes.TrimPrefix(line, []byte(">"))) {
		return rest
	}
	return data
}

func (p mimePart) isMail() bool {
	for name := range p.fields {
		if isKnownMailField(name) {
			return true
		}
	}
	return false
}

// parseWithoutHeader reads a file that is declared as an email but has no header, as HTML or plain text.
func parseWithoutHeader(j *core.Job, data []byte) (*pipeline.Parsed, error) {
	t := core.DecodeText(data, j.DeclaredCharset(core.KindHTML, data))
	if core.LooksLikeHTML(core.FoldHead(data)) {
		return htmldoc.Parse(j, t)
	}
	if len(t.Text) > j.Limits.TextBytes || j.In.Size > j.Limits.WholeBytes {
		return nil, core.TextTooLarge(j.Limits)
	}
	if strings.TrimSpace(t.Text) != "" {
		t.Warnings = append(t.Warnings, "the file has no email header and was read as plain text")
	}
	return textdoc.ParsePlain(j, t)
}

// mime adds an email in Internet Message Format (RFC 5322), and returns its header.
func (w *mailWriter) mime(root mimePart) (mailHeader, error) {
	w.parts, w.bodyBytes, w.charset = 0, 0, ""
	var c mailContent
	if err := w.collect(&c, root, mimePosition{}); err != nil {
		return mailHeader{}, err
	}
	raw := root.fields["subject"] + " " + root.fields["from"] + " " + root.fields["to"]
	if !core.IsSevenBit([]byte(raw)) {
		w.decode([]byte(raw), w.charset) // picks one charset for all fields, and warns if it is a guess
	}
	head := root.head(w.charset)
	return head, w.write(head, c)
}

// write adds an email: its subject as a heading, its header, its body, and each attachment under its name.
func (w *mailWriter) write(head mailHeader, c mailContent) error {
	subject := head.subject
	if len(w.b.Blocks) > 0 {
		subject = cmp.Or(subject, "(no subject)") // otherwise it would be in the previous email's section
	}
	if err := w.b.Heading(1, subject); err != nil {
		return err
	}
	if err := w.b.Paragraph(head.lines()); err != nil {
		return err
	}
	for _, body := range c.bodies {
		if err := w.b.Include(body, 1); err != nil {
			return err
		}
	}
	for _, f := range c.pictures {
		if err := w.addInlinePicture(f); err != nil {
			return err
		}
	}
	for _, f := range c.files {
		if err := w.attach(f); err != nil {
			return err
		}
	}
	return w.job.CheckContext()
}

// addInlinePicture adds an image of the body like an attachment, if it shows text. Each image is read once, because
// the emails of a mailbox repeat their signatures.
func (w *mailWriter) addInlinePicture(f mailFile) error {
	if f.load == nil {
		return nil
	}
	data, err := f.load()
	if err != nil {
		return w.attach(f) // which warns
	}

	id := core.PictureID(data)
	if w.pictures[id] {
		return nil
	}
	w.pictures[id] = true

	text, err := w.job.PictureText(data, core.PictureOptions{})
	if err != nil || len(text.Blocks) == 0 && len(text.Warnings) == 0 {
		return err
	}
	f.parse = func() (*pipeline.Parsed, error) { return text, nil }
	return w.attach(f)
}

// attach adds an attachment. If that cannot be parsed, it adds a warning instead of failing.
func (w *mailWriter) attach(f mailFile) error {
	p, err := w.parseAttachment(f)
	if ctxErr := w.job.CheckContext(); ctxErr != nil {
		return ctxErr
	}
	name := mailFileName(f.name)
	if name == "" {
		kind, _, _ := strings.Cut(f.mediaType, ";")
		name = "unnamed " + cmp.Or(mailFileName(kind), "file")
		if kind == core.TypeMail || kind == core.TypeMSG {
			name = "Attached mail"
		}
	}
	if err := w.b.Heading(2, name); err != nil {
		return err
	}
	if err == nil && !w.reserve(p) {
		err = core.Failf(core.ReasonTextTooLarge,
			"its text is too long to index with the email; add it as a separate file")
	}
	if err != nil {
		w.warn("attachment “%s” was skipped: %s", name, messageOfFailure(err))
		return nil
	}
	for _, warning := range p.Warnings {
		w.warn("attachment “%s”: %s", name, warning)
	}
	if len(p.Blocks) == 0 && len(p.Warnings) == 0 && !strings.HasPrefix(p.MediaType, "image/") {
		w.warn("attachment “%s” has no text", name)
	}
	return w.b.Include(p, 2)
}

// reserve reserves budget for an attachment's text, and reports whether it fits. A sixteenth of the limits
// stays free for the names of further attachments.
func (w *mailWriter) reserve(p *pipeline.Parsed) bool {
	size, lim := len(p.Text)+2*len(p.Blocks), w.job.Limits
	if size > min(w.budgetBytes, lim.TextBytes-lim.TextBytes/16-w.b.Text.Len()) ||
		len(p.Blocks) > min(w.budgetBlocks, lim.Blocks-lim.Blocks/16-len(w.b.Blocks)) {
		return false
	}
	w.budgetBytes, w.budgetBlocks = w.budgetBytes-size, w.budgetBlocks-len(p.Blocks)
	return true
}

func (w *mailWriter) parseAttachment(f mailFile) (p *pipeline.Parsed, err error) {
	defer func() {
		if r := recover(); r != nil {
			p, err = nil, core.Fail(core.ReasonCrashed, "the parser failed on this file", fmt.Errorf("panic: %v", r))
		}
	}()
	if f.parse != nil {
		return f.parse()
	}
	if f.load != nil {
		if f.data, err = f.load(); err != nil {
			return nil, err
		}
	}
	if len(f.data) == 0 {
		return nil, core.Failf(core.ReasonMalformed, "it is empty, or was not saved with the email")
	}
	attachment := *w.job
	attachment.InMail = true
	return attachment.ParseEmbedded(f.name, f.mediaType, f.data)
}

// mailFileName sanitizes an attachment's name for use in messages, and removes the directories that some
// senders leave in it.
func mailFileName(name string) string {
	name = core.Collapse(core.StripControl(strings.ToValidUTF8(name[strings.LastIndexByte(name, '\\')+1:], "\uFFFD")))
	return strings.ToValidUTF8(name[:min(len(name), 255)], "")
}

func messageOfFailure(err error) string {
	if e, ok := errors.AsType[*pipeline.Error](err); ok {
		return e.Message
	}
	return "it is corrupt"
}

func (w *mailWriter) warn(format string, args ...any) {
	switch text := fmt.Sprintf(format, args...); {
	case slices.Contains(w.warnings, text):
	case len(w.warnings) < maxMailWarnings:
		w.warnings = append(w.warnings, text)
	default:
		w.omitted++
	}
}

func (w *mailWriter) warnTruncated() {
	w.warn("only the first %d bytes of an email were read; add its large attachments as separate files",
		w.job.Limits.WholeBytes)
}

func (w *mailWriter) warnEncrypted() {
	w.warn("the email is encrypted, so only its header was read; save a decrypted copy from your email client")
}

func (w *mailWriter) done(mediaType string, head mailHeader) *pipeline.Parsed {
	out := w.b.Done(mediaType)
	out.Title, out.Metadata, out.Warnings = head.subject, head.metadata(), w.warnings
	out.Title = strings.ToValidUTF8(out.Title[:min(len(out.Title), core.MaxMetadataValue)], "")
	if w.omitted > 0 {
		out.Warnings = append(out.Warnings, fmt.Sprintf("%d more attachments or parts were skipped or truncated",
			w.omitted))
	}
	return out
}
