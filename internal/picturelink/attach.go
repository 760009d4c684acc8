package picturelink

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"errors"
	"io"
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

// MaxPageBytes is the size of the largest page that gets pictures.
const MaxPageBytes = 8 << 20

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

// PageSize returns the size of a source without its attached pictures. It reports false if there are none.
// Unlike [CutAttachments], it does not hold the source in memory.
func PageSize(source io.Reader) (size int64, hasPictures bool, err error) {
	const maxLineStart = 64 << 10 // more than the longest escaped target

	lines := bufio.NewReaderSize(source, maxLineStart)
	var offset int64
	var inComment, continuesLine bool

	for inComment || offset <= MaxPageBytes+1 {
		line, err := lines.ReadSlice('\n')
		isPartial := errors.Is(err, bufio.ErrBufferFull)
		if err != nil && !isPartial && !errors.Is(err, io.EOF) {
			return 0, false, err
		}
		if len(line) == 0 {
			return size, hasPictures, nil
		}

		hasPictures = false // the comment must end the source
		switch {
		case continuesLine:
		case offset > 0 && string(line) == AttachmentsStart[1:]:
			size = offset - 1 // the line break before it was added too
			inComment = true
		case inComment && string(line) == AttachmentsEnd:
			hasPictures = true
			inComment = false
		case !bytes.Contains(line, []byte(` "`+dataScheme)):
			inComment = false
		}

		offset += int64(len(line))
		continuesLine = isPartial
	}

	if _, err := lines.Peek(1); !errors.Is(err, io.EOF) {
		return 0, false, err
	}
	return size, hasPictures, nil
}

// Picture returns the picture that a link's target holds or has attached, or nil.
func (a Attachments) Picture(target string) []byte {
	if rest, ok := a[strings.TrimSpace(target)]; ok {
		return DecodeDataURL(dataScheme + string(rest))
	}
	return DecodeDataURL(strings.TrimSpace(target))
}
