package mail

import (
	"bytes"
	"cmp"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// maxMIMEDepth limits the nesting of parts, and so how often the same bytes are searched for boundaries. Real
// emails have about five levels.
const maxMIMEDepth = 32

// mimePosition describes a part's position in the MIME tree.
type mimePosition struct {
	depth    int
	resource bool // it is a resource of an HTML body, such as an image
	digest   bool // it is in a multipart/digest, whose parts are emails by default
	open     bool // it has no closing boundary
}

// collect classifies a part and its descendants as bodies and attachments.
func (w *mailWriter) collect(c *mailContent, p mimePart, at mimePosition) error {
	if at.depth > min(w.job.Limits.Depth, maxMIMEDepth) {
		return core.Failf(core.ReasonTooDeep, "the email's MIME parts are nested too deeply")
	}
	w.parts++
	if w.parts > w.job.Limits.ArchiveEntries {
		return core.Failf(core.ReasonArchiveTooLarge, "the email has more than %d parts", w.job.Limits.ArchiveEntries)
	}
	if p.mediaType == "" && at.digest {
		p.mediaType = core.TypeMail
	}
	disposition, params := mimeValue(p.fields["content-disposition"])
	name := mailField(cmp.Or(params["filename"], p.params["name"]), w.charset)
	switch t := strings.Replace(p.mediaType, "/x-", "/", 1); {
	case t == "multipart/encrypted":
		w.warnEncrypted()
	case strings.HasPrefix(t, "multipart/"):
		return w.multipart(c, p, at)
	case t == "application/pkcs7-signature", t == "application/pgp-signature", t == "application/applefile":
	case t == "application/pkcs7-mime", strings.EqualFold(name, "smime.p7m"):
		data, _ := p.content()
		return w.smime(c, data, at)
	case isMailBodyType(t) && name == "" && (disposition != "attachment" || at.depth == 0) || at.depth == 0 && (t == core.TypePlain || t == core.TypeHTML) && disposition != "attachment":
		return w.body(c, p)
	case strings.HasPrefix(t, "image/") && (at.resource && disposition != "attachment" || disposition == "inline" && p.fields["content-id"] != ""):
		c.pictures = append(c.pictures, w.mimeFile(p, cmp.Or(name, strings.Trim(p.fields["content-id"], "<>")), at))
	case at.resource && name == "" && (t == "text/css" || strings.HasPrefix(t, "font/")):
	default:
		c.files = append(c.files, w.mimeFile(p, name, at))
	}
	return nil
}

func isMailBodyType(t string) bool {
	switch t {
	case core.TypePlain,
		core.TypeHTML,
		"text/enriched",
		"text/richtext",
		"text/markdown",
		"text/rfc822-headers",
		"message/delivery-status",
		"message/disposition-notification",
		"message/feedback-report":
		return true
	}
	return !strings.Contains(t, "/")
}

func (w *mailWriter) mimeFile(p mimePart, name string, at mimePosition) mailFile {
	f := mailFile{name: name, mediaType: p.mediaType}
	switch p.mediaType {
	case "message/global", "message/news":
		f.mediaType = core.TypeMail
	case "text/calendar":
		f.name = cmp.Or(name, "invitation.ics")
	case "message/external-body", "message/partial":
		f.load = func() ([]byte, error) {
			return nil, core.Failf(core.ReasonUnsupported, "it is missing from this email, or incomplete")
		}
		return f
	}
	// Prefer a known extension, because declared types are unreliable: Windows labels CSV files as workbooks.
	if _, ok := w.job.KindOfExtension(
		(&core.Job{In: core.Input{Name: name}}).Extension(),
	); ok &&
		f.mediaType != core.TypeMail {
		f.mediaType = "application/octet-stream"
	}
	if charset := core.CanonicalCharset(p.params["charset"]); charset != "" &&
		!strings.Contains(strings.ToLower(p.params["charset"]), "ascii") {
		f.mediaType += "; charset=" + charset
	}
	f.load = func() ([]byte, error) {
		data, complete := p.content()
		if !complete || at.open {
			w.warn("attachment “%s” may be truncated or corrupt", mailFileName(cmp.Or(name, p.mediaType)))
		}
		return data, nil
	}
	return f
}

func (w *mailWriter) multipart(c *mailContent, p mimePart, at mimePosition) error {
	p.body = p.multipartBody()
	parts, closed := p.parts(w.job.Limits.ArchiveEntries)
	if len(parts) == 0 {
		if closed {
			return nil
		}
		p.mediaType = ""
		if len(bytes.TrimSpace(p.body)) > 0 {
			w.warn("the email's MIME parts could not be separated and were read as plain text")
		}
		return w.body(c, p)
	}
	var best []*pipeline.Parsed
	for i, data := range parts {
		var inner mailContent
		place := mimePosition{
			depth:    at.depth + 1,
			resource: p.mediaType == core.TypeMHTML,
			digest:   p.mediaType == "multipart/digest",
			open:     !closed && i == len(parts)-1,
		}
		part := readMIME(data)
		if !part.isMail() && !bytes.HasPrefix(bytes.TrimPrefix(data, []byte("\r")), []byte("\n")) {
			part = mimePart{body: data} // no header, even if it begins with something like "Note:"
		}
		if err := w.collect(&inner, part, place); err != nil {
			return err
		}
		c.files, c.pictures = append(c.files, inner.files...), append(c.pictures, inner.pictures...)
		if p.mediaType != "multipart/alternative" {
			best = append(best, inner.bodies...)
		} else if n := countMailWords(inner.bodies); n > 0 && n*3 >= countMailWords(best)*2 {
			best = inner.bodies // later alternatives are richer, unless they have much less text
		}
	}
	c.bodies = append(c.bodies, best...)
	return w.job.CheckContext()
}

// multipartBody returns the body of a multipart. It decodes a transfer encoding, which MIME forbids there, only
// if the boundary is not found: more often the declaration is just wrong.
func (p mimePart) multipartBody() []byte {
	if bytes.Contains(p.body, []byte("--"+p.params["boundary"])) {
		return p.body
	}
	data, _ := p.content()
	return data
}

// countMailWords returns the total length of the words in bodies. It skips URLs and separator lines, which only
// the plain-text alternative spells out.
func countMailWords(bodies []*pipeline.Parsed) (n int) {
	for _, body := range bodies {
		for word := range strings.FieldsSeq(body.Text) {
			if !strings.Contains(word, "://") && !strings.Contains(word, "mailto:") &&
				!strings.Contains(word, "cid:") &&
				strings.Trim(word, ">|*-_=") != "" {
				n += len(word)
			}
		}
	}
	return n
}
