package parse

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"mime"
	"path"
	"strings"
	"unicode"
	"unicode/utf8"
)

// sniffBytes is how much of the source is looked at to tell what it is.
const sniffBytes = 64 << 10

// detect tells what the source is. The content decides between the binary
// formats and against a declared type that it contradicts; among the text
// formats, which look alike, a specific declared type wins over the extension.
func (j *job) detect() (kind, error) {
	head := make([]byte, min(j.in.Size, sniffBytes))
	n, err := j.in.Data.ReadAt(head, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return kindUnknown, fmt.Errorf("parse: read source: %w", err)
	}
	head = head[:n]
	j.head = head

	switch {
	case j.isPDF():
		return kindPDF, nil
	case bytes.HasPrefix(head, []byte("PK\x03\x04")), bytes.HasPrefix(head, []byte("PK\x05\x06")):
		return j.detectArchive()
	case bytes.HasPrefix(head, []byte("\xD0\xCF\x11\xE0\xA1\xB1\x1A\xE1")):
		return j.detectCompound()
	case strings.HasPrefix(foldHead(head), `{\rtf`):
		return kindRTF, nil
	case PictureType(head) != "":
		return kindPicture, nil
	case isTNEF(head), j.declaredKind() != kindMarkdown && j.declaredKind() != kindCode && looksLikeMail(head):
		return kindMail, nil // whatever it is called, and even with attachments that are not encoded
	}
	if err := j.refuseBinary(); err != nil {
		return kindUnknown, err
	}
	return j.detectText(), nil
}

// isPDF allows for what stands before the header of some PDFs, as viewers do. A text that only
// speaks of the header has no objects behind it.
func (j *job) isPDF() bool {
	before, after, found := bytes.Cut(j.head, []byte("%PDF-"))
	if !found || len(before) > 1024 {
		return false
	}
	if foldHead(before) == "" {
		return j.declaredKind().isBinary() || j.declaredKind() == kindUnknown || bytes.Contains(after, []byte(" obj"))
	}
	return (j.declaredKind() == kindPDF || isBinary(j.head) && !looksLikeMail(j.head)) && bytes.Contains(after, []byte("obj"))
}

// detectText tells the formats of text apart.
func (j *job) detectText() kind {
	k, text := j.declaredKind(), foldHead(j.head)
	if k != kindUnknown && !k.isBinary() {
		if (k == kindJSON || k == kindCSV) && looksLikeHTML(text) {
			return kindHTML // typically an error page saved under the name of the data
		}
		return k
	}
	if sniffed := sniffText(text); sniffed != kindText || k != kindXLS {
		return sniffed
	}
	if strings.Contains(text, "<table") {
		return kindHTML
	}
	return kindCSV
}

// declaredKind is what the declared type and the name say.
func (j *job) declaredKind() kind {
	if k := kindOfMediaType(j.mediaType()); k != kindUnknown {
		return k
	}
	if k, ok := kindOfExtension(j.extension()); ok {
		return k
	}
	if strings.HasPrefix(j.mediaType(), "text/") {
		return kindText
	}
	return kindUnknown
}

// mediaType is the declared type without parameters.
func (j *job) mediaType() string {
	t, _, _ := strings.Cut(j.in.MediaType, ";")
	return strings.ToLower(strings.TrimSpace(t))
}

// extension is that of the name, lower case, with its dot.
func (j *job) extension() string {
	return strings.ToLower(path.Ext(strings.ReplaceAll(j.in.Name, `\`, "/")))
}

// charsetParam is the charset the declared type carries.
func (j *job) charsetParam() string {
	_, params, err := mime.ParseMediaType(j.in.MediaType)
	if err != nil {
		return ""
	}
	return params["charset"]
}

// sniffText tells text formats apart by how they start; only signs that plain
// prose does not show count.
func sniffText(text string) kind {
	switch {
	case looksLikeHTML(text):
		return kindHTML
	case strings.HasPrefix(text, "<?xml"):
		return kindXML
	case looksLikeJSON(text):
		return kindJSON
	}
	return kindText
}

// foldHead is the start of the source in lower case, without byte order mark
// and leading white space, so that signs can be compared.
func foldHead(head []byte) string {
	head = bytes.TrimPrefix(head, []byte("\xEF\xBB\xBF"))
	head = bytes.TrimLeft(head, " \t\r\n\f")
	return strings.ToLower(string(head[:min(len(head), 1024)]))
}

func looksLikeHTML(text string) bool {
	for strings.HasPrefix(text, "<!--") || strings.HasPrefix(text, "<?xml") {
		_, rest, ok := strings.Cut(text, ">")
		if !ok {
			return false
		}
		text = strings.TrimLeft(rest, " \t\r\n\f")
	}
	for _, sign := range []string{"<!doctype html", "<html", "<head>", "<body"} {
		if strings.HasPrefix(text, sign) {
			return true
		}
	}
	return false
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

// isBinary tells whether head is none of the encodings of text: it is not
// UTF-16 or UTF-32 and holds more than 1 % control characters (5 % if it is
// UTF-8 otherwise; random bytes hold 10 %).
func isBinary(head []byte) bool {
	if len(head) == 0 || wideCharset(head) != "" {
		return false
	}
	control := 0
	for _, c := range head {
		if c < 0x20 && !isSpaceByte(c) && c != 0x08 && c != 0x1B {
			control++
		}
	}
	const stray = 3 // so few do not condemn a short text
	if utf8.Valid(head) {
		return control > stray && control*20 > len(head)
	}
	return control > stray && control*100 > len(head)
}

func isSpace(r rune) bool { return unicode.IsSpace(r) }

func isSpaceByte(c byte) bool { return c == '\t' || c == '\n' || c == '\r' || c == '\f' || c == ' ' }
