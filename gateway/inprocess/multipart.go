package inprocess

import (
	"bytes"
	"errors"
	"io"
	"mime"
	"mime/multipart"
	"net/http"

	"granary.dev/granary/gateway/admission"
)

// MultipartReader is r.MultipartReader, except that only the closing boundary ends the form with io.EOF. The standard
// reader also does so if the body stops between two parts, and the missing part may be the access rule of the file.
// window is how many bytes of the form the caller keeps in memory at a time.
func MultipartReader(r *http.Request, window int64) (*multipart.Reader, error) {
	admission.ExpectStream(r.Context(), "", window)

	_, params, _ := mime.ParseMediaType(r.Header.Get("Content-Type")) // r.MultipartReader reports an invalid one
	checked := *r
	checked.Body = &formBody{ReadCloser: r.Body, closing: []byte("--" + params["boundary"] + "--")}
	return checked.MultipartReader()
}

// formTail is enough for a closing boundary and the spaces that may follow it.
const formTail = 256

// formBody turns io.EOF into io.ErrUnexpectedEOF, unless it follows the closing boundary.
type formBody struct {
	io.ReadCloser
	closing []byte
	tail    []byte // the last bytes that were read
}

// Read implements io.Reader.
func (b *formBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.tail = append(b.tail, p[max(0, n-formTail):n]...)
	b.tail = b.tail[max(0, len(b.tail)-formTail):]

	if errors.Is(err, io.EOF) && !bytes.Contains(b.tail, b.closing) {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}
