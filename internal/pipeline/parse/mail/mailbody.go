package mail

import (
	"cmp"
	"strings"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/htmldoc"
	"granary.dev/granary/internal/pipeline/parse/textdoc"
)

// body adds a MIME part that is body text, not an attachment.
func (w *mailWriter) body(c *mailContent, p mimePart) error {
	data, complete := p.content()
	if !complete {
		w.warn("the email body is truncated or corrupt")
	}
	isHTML := p.mediaType == core.TypeHTML || p.mediaType != core.TypePlain && core.LooksLikeHTML(core.FoldHead(data))
	charset := p.params["charset"]
	if isHTML && core.CanonicalCharset(charset) == "" {
		charset = cmp.Or(htmlCharset(data), charset)
	} else if !isHTML {
		var files []mailFile
		data, files = cutUUEncoded(data)
		c.files = append(c.files, files...)
	}
	if core.IsBinary(data[:min(len(data), core.SniffBytes)]) {
		c.files = append(c.files, mailFile{data: data})
		return nil
	}
	t := w.decode(data, charset)
	switch {
	case isHTML:
		return w.htmlBody(c, t)
	case p.mediaType == "text/enriched", p.mediaType == "text/richtext":
		return w.htmlBody(
			c,
			strings.NewReplacer(
				"<<",
				"&lt;",
				"\r\n\r\n",
				"<br>",
				"\n\n",
				"<br>",
				"<param>",
				"<style>",
				"</param>",
				"</style>",
				"<nl>",
				"<br>",
			).Replace(
				t,
			),
		)
	case strings.EqualFold(p.params["format"], "flowed"):
		t = unflow(t, strings.EqualFold(p.params["delsp"], "yes"))
	}
	return w.plainBody(c, t)
}

// htmlCharset returns the charset that an HTML page declares.
func htmlCharset(data []byte) string { return (&core.Job{}).DeclaredCharset(core.KindHTML, data) }

func (w *mailWriter) decode(data []byte, charset string) string {
	t := decodeMailText(data, charset)
	for _, warning := range t.Warnings {
		w.warn("%s", warning)
	}
	if t.Charset != core.CharsetUTF8 {
		w.charset = t.Charset
	} else if w.charset == "" && !strings.Contains(strings.ToLower(charset), "ascii") {
		w.charset = core.CanonicalCharset(charset)
	}
	return t.Text
}

// unflow joins the soft line breaks of format=flowed text (RFC 3676).
func unflow(text string, dropSpace bool) string {
	var out strings.Builder
	open := -1 // quote depth of the line that is being continued, or -1
	for line := range strings.Lines(text) {
		line = strings.TrimRight(line, "\r\n")
		words := strings.TrimLeft(line, ">")
		depth := len(line) - len(words)
		words = strings.TrimPrefix(words, " ")
		if depth != open {
			out.WriteString("\n" + line[:depth] + " "[:min(depth, 1)])
		}
		if open = -1; strings.HasSuffix(words, " ") && words != "-- " {
			if open = depth; dropSpace {
				words = words[:len(words)-1]
			}
		}
		out.WriteString(words)
	}
	return out.String()
}

func (w *mailWriter) plainBody(c *mailContent, text string) error {
	text = strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n")
	text, _ = cutPGPBlocks(text, "SIGNATURE")
	text, encrypted := cutPGPBlocks(text, "MESSAGE")
	if encrypted {
		w.warn("encrypted text in the email was skipped; save a decrypted copy from your email client")
	}
	b, start := w.job.NewBuilder(), 0
	text += "\n\n"
	for pos, line := range textdoc.Lines(text) {
		if strings.TrimSpace(line) != "" {
			continue
		}
		kind := pipeline.BlockParagraph
		if text[start] == '>' {
			kind = pipeline.BlockQuote
		}
		if err := b.Add(kind, 0, text[start:pos]); err != nil {
			return err
		}
		start = pos + len(line) + 1
	}
	return w.keepBody(c, b)
}

// cutPGPBlocks removes the ASCII-armored PGP blocks of one kind from text, and reports whether there were any.
func cutPGPBlocks(text, kind string) (_ string, found bool) {
	var out strings.Builder
	for text = "\n" + text; ; found = true {
		before, rest, _ := strings.Cut(text, "\n-----BEGIN PGP "+kind+"-----")
		_, after, ok := strings.Cut(rest, "\n-----END PGP "+kind+"-----")
		if !ok {
			return out.String() + text, found
		}
		out.WriteString(before)
		text = after
	}
}

func (w *mailWriter) htmlBody(c *mailContent, src string) error {
	b := w.job.NewBuilder()
	_, err := htmldoc.Page(b, src, false)
	if pipeline.ReasonOf(err) == core.ReasonTooDeep { // in a long thread, each reply wraps the previous one
		return w.plainBody(c, withoutTags(src))
	}
	if err != nil {
		return err
	}
	return w.keepBody(c, b)
}

// withoutTags extracts the text of HTML that is nested too deeply to parse as a tree.
func withoutTags(src string) string {
	var out strings.Builder
	z, skip := html.NewTokenizer(strings.NewReader(htmldoc.FromXHTML(src))), false
	for token := z.Next(); token != html.ErrorToken; token = z.Next() {
		if token == html.TextToken && !skip {
			out.WriteString(strings.ReplaceAll(string(z.Text()), "\n", " "))
			continue
		}
		name, _ := z.TagName()
		a := atom.Lookup(name)
		skip = token == html.StartTagToken && (a == atom.Style || a == atom.Script || a == atom.Title)
		if a == atom.Br {
			out.WriteByte('\n')
		} else if htmldoc.IsBlockElement(a) {
			out.WriteString("\n\n")
		}
	}
	return out.String()
}

// keepBody buffers a body until the best of its alternatives is chosen.
func (w *mailWriter) keepBody(c *mailContent, b *core.Builder) error {
	w.bodyBytes += b.Text.Len()
	if w.bodyBytes > 2*w.job.Limits.TextBytes {
		return core.TextTooLarge(w.job.Limits)
	}
	if len(b.Blocks) > 0 {
		c.bodies = append(c.bodies, &pipeline.Parsed{Text: b.Text.String(), Blocks: b.Blocks})
	}
	return nil
}
