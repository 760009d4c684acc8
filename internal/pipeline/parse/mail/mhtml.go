package mail

import (
	"cmp"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/htmldoc"
)

// isSavedPage reports whether root is a page or document saved as MHTML, rather than an email with images.
func isSavedPage(j *core.Job, root mimePart) bool {
	f := root.fields
	if f["to"] != "" || f["received"] != "" || strings.Contains(f["from"], "@") {
		return false
	}
	if root.mediaType == core.TypeMHTML {
		return j.Extension() != ".eml" || f["snapshot-content-location"] != ""
	}
	return root.mediaType == core.TypeHTML && (f["content-location"] != "" || strings.HasPrefix(j.Extension(), ".mht"))
}

// savedPage reads an MHTML page and then its frames. In a workbook saved by Excel, the frames are the sheets.
func (w *mailWriter) savedPage(root mimePart) (*pipeline.Parsed, error) {
	pages, err := w.savedParts(root, 0)
	if err != nil {
		return nil, err
	}
	if len(pages) == 0 {
		head, err := w.mime(root)
		if err != nil {
			return nil, err
		}
		return w.done(core.TypeMHTML, head), nil
	}
	var first htmldoc.Head
	for i, p := range pages {
		data, complete := p.content()
		if !complete {
			w.warn("the saved page is truncated or corrupt")
		}
		text := w.decode(data, cmp.Or(p.params["charset"], htmlCharset(data)))
		head, err := htmldoc.Page(w.b, text, strings.HasPrefix(cmp.Or(p.fields["content-location"], "http"), "http"))
		switch {
		case i > 0 && pipeline.ReasonOf(err) == core.ReasonTooDeep:
			w.warn("a frame of the page was skipped: %s", messageOfFailure(err))
		case err != nil:
			return nil, err
		case i == 0:
			first = head
		}
	}
	out := w.done(core.TypeMHTML, mailHeader{})
	first.Describe(out)
	out.Title = cmp.Or(out.Title, mailFileName(mailField(root.fields["subject"], w.charset)))
	return out, nil
}

// savedParts lists the HTML parts, beginning with the one that the "start" parameter names.
func (w *mailWriter) savedParts(p mimePart, depth int) (pages []mimePart, err error) {
	if p.mediaType == core.TypeHTML || p.mediaType == "application/xhtml+xml" {
		return []mimePart{p}, nil
	}
	if !strings.HasPrefix(p.mediaType, "multipart/") {
		return nil, nil
	}
	parts, closed := p.parts(w.job.Limits.ArchiveEntries)
	w.parts += len(parts)
	if w.parts > w.job.Limits.ArchiveEntries {
		return nil, core.Failf(core.ReasonArchiveTooLarge, "the saved page has more than %d parts",
			w.job.Limits.ArchiveEntries)
	}
	if depth > min(w.job.Limits.Depth, maxMIMEDepth) {
		return nil, core.TooDeep(w.job.Limits)
	}
	if !closed {
		w.warn("the saved page is truncated or corrupt")
	}
	for _, data := range parts {
		part := readMIME(data)
		inner, err := w.savedParts(part, depth+1)
		if err != nil {
			return nil, err
		}
		if id := part.fields["content-id"]; id != "" && id == p.params["start"] {
			pages, p.params["start"] = append(inner, pages...), ""
		} else {
			pages = append(pages, inner...)
		}
	}
	return pages, nil
}
