package mail

import (
	"bytes"
	"cmp"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// maxMIMEDepth bounds how often the bytes of a mail are searched for boundaries. Real ones have five levels.
const maxMIMEDepth = 32

// mimePlace is where a part lies.
type mimePlace struct {
	depth    int
	resource bool // of a body in HTML, such as a picture
	digest   bool // parts are mails unless they say otherwise
	open     bool // its end is not marked
}

// collect sorts a part and those in it into bodies and attachments.
func (w *mailWriter) collect(c *mailContent, p mimePart, at mimePlace) error {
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
		c.pictures = append(c.pictures, mailFileName(cmp.Or(name, strings.Trim(p.fields["content-id"], "<>"),
			"an unnamed image")))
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

func (w *mailWriter) mimeFile(p mimePart, name string, at mimePlace) mailFile {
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
	// Mail programs name types carelessly: Windows calls a CSV file a workbook.
	if _, ok := w.job.KindOfExtension(
		(&core.Job{In: core.Input{Name: name}}).Extension(),
	); ok &&
		f.mediaType != core.TypeMail {
		f.mediaType = "application/octet-stream"
	}
	if charset := core.CanonicalCharset(
		p.params["charset"],
	); charset != "" &&
		!strings.Contains(strings.ToLower(p.params["charset"]), "ascii") {
		f.mediaType += "; charset=" + charset
	}
	f.load = func() ([]byte, error) {
		data, whole := p.content()
		if !whole || at.open {
			w.warn("attachment “%s” may be truncated or corrupt", mailFileName(cmp.Or(name, p.mediaType)))
		}
		return data, nil
	}
	return f
}

func (w *mailWriter) multipart(c *mailContent, p mimePart, at mimePlace) error {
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
		place := mimePlace{
			depth:    at.depth + 1,
			resource: p.mediaType == core.TypeMHTML,
			digest:   p.mediaType == "multipart/digest",
			open:     !closed && i == len(parts)-1,
		}
		part := readMIME(data)
		if !part.isMail() && !bytes.HasPrefix(bytes.TrimPrefix(data, []byte("\r")), []byte("\n")) {
			part = mimePart{body: data} // text without a header, even if it begins as "Note:" does
		}
		if err := w.collect(&inner, part, place); err != nil {
			return err
		}
		c.files, c.pictures = append(c.files, inner.files...), append(c.pictures, inner.pictures...)
		if p.mediaType != "multipart/alternative" {
			best = append(best, inner.bodies...)
		} else if n := countMailWords(inner.bodies); n > 0 && n*3 >= countMailWords(best)*2 {
			best = inner.bodies // later ones are richer, unless they say much less, as one made of pictures does
		}
	}
	c.bodies = append(c.bodies, best...)
	return w.job.CheckContext()
}

// multipartBody decodes a multipart body that is encoded as a whole, which it must not be. More often it only says so.
func (p mimePart) multipartBody() []byte {
	if bytes.Contains(p.body, []byte("--"+p.params["boundary"])) {
		return p.body
	}
	data, _ := p.content()
	return data
}

// countMailWords counts their bytes, but for addresses and rules, which only the plain form of a body spells out.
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
