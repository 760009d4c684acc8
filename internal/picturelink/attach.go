package picturelink

import (
	"bytes"
	"encoding/base64"
	"net/url"
	"strings"
)

// Pictures are attached as a comment at the end of a page, with a line for each. Source files that have this
// comment are stored, so its form never changes.
const (
	// AttachmentsStart precedes the first [Attachment].
	AttachmentsStart = "\n<!-- granary-pictures\n"
	// AttachmentsEnd follows the last one.
	AttachmentsEnd = "-->\n"
)

// Attachment returns the line that attaches a picture to a page. target is how the page refers to it.
func Attachment(target string, picture []byte) []byte {
	line := []byte(url.QueryEscape(target) + ` "` + dataScheme + base64Marker)
	line = base64.StdEncoding.AppendEncode(line, picture)
	return append(line, "\"\n"...)
}

// Attachments maps the targets of links to the data URLs of their pictures, without the scheme.
type Attachments map[string][]byte

// CutAttachments returns a page as it was before pictures were attached, and those pictures.
func CutAttachments(source []byte) (page []byte, attached Attachments) {
	rest, closed := bytes.CutSuffix(source, []byte(AttachmentsEnd))
	if !closed {
		return source, nil
	}
	start := bytes.LastIndex(rest, []byte(AttachmentsStart))
	if start < 0 {
		return source, nil
	}

	attached = Attachments{}
	for line := range bytes.Lines(rest[start+len(AttachmentsStart):]) {
		name, dataURL, ok := bytes.Cut(line, []byte(` "`+dataScheme))
		target, err := url.QueryUnescape(string(name))
		if !ok || err != nil || len(attached) == maxLinks {
			return source, nil // the page has been edited, and text may follow the comment
		}
		attached[target] = bytes.TrimRight(dataURL, "\"\n")
	}
	return source[:start], attached
}

// Picture returns the picture that a link's target holds or has attached, or nil.
func (a Attachments) Picture(target string) []byte {
	if rest, ok := a[strings.TrimSpace(target)]; ok {
		return DecodeDataURL(dataScheme + string(rest))
	}
	return DecodeDataURL(strings.TrimSpace(target))
}
