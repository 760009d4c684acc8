package openai

import (
	"context"
	"errors"
	"io"
	"mime/multipart"
	"net/http"
	"path"
	"strings"

	"granary.dev/granary/gateway/openai/wire"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	fieldMost  = 4 << 10 // bytes of a field that is no file
	fieldsMost = 32
	piece      = 256 << 10 // of a file, on its way into the store
)

// form is what came as multipart/form-data. Its file is in the store already.
type form struct {
	fields    map[string]string
	filename  string
	mediaType string
	token     string // of the file's bytes; "": there is none
	size      int64
}

// receive reads a form whose field of that name is a file. Fields may come in any order: the
// package for Node sends the file first.
func (s *server) receive(r *http.Request, field string) (*form, error) {
	reader, err := r.MultipartReader()
	if err != nil {
		return nil, wire.Invalid(field, "This endpoint requires multipart/form-data with a file in the field '"+field+"'.")
	}
	out := &form{fields: map[string]string{}}
	for n := 0; ; n++ {
		part, err := reader.NextPart()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil || n == fieldsMost {
			return nil, brokenForm(err)
		}
		if part.FormName() != field {
			value, err := io.ReadAll(io.LimitReader(part, fieldMost+1))
			if err != nil || len(value) > fieldMost {
				return nil, brokenForm(err)
			}
			out.fields[part.FormName()] = string(value)
			continue
		}
		if out.token != "" {
			return nil, wire.Invalid(field, "The form must contain exactly one file.")
		}
		if err := out.take(r.Context(), s, part); err != nil {
			return nil, err
		}
	}
	if out.token == "" {
		return nil, wire.Invalid(field, "Missing required parameter: '"+field+"'.")
	}
	return out, nil
}

func brokenForm(err error) *wire.Error {
	if err == nil {
		return wire.Invalid("", "The form has too many fields, or a field is too long.")
	}
	return wire.Invalid("", "The form is truncated or malformed.")
}

func (f *form) take(ctx context.Context, s *server, part *multipart.Part) error {
	got, err := s.store(ctx, part)
	if err != nil {
		return err
	}
	f.filename, f.token, f.size = part.FileName(), got.GetUploadToken(), got.GetSizeBytes()
	f.mediaType = mediaTypeOf(f.filename, part.Header.Get("Content-Type"))
	return nil
}

// mediaTypeOf is the type of a file if its name does not tell: what clients say is guessed
// from the name, and less well than the server does, which sees the bytes too.
func mediaTypeOf(name, said string) string {
	if path.Ext(name) != "" || !strings.Contains(said, "/") || strings.HasPrefix(said, "application/octet-stream") {
		return ""
	}
	return said
}

// store streams bytes into the store.
func (s *server) store(ctx context.Context, from io.Reader) (*v1.UploadPartResponse, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // what is not whole is given up
	stream, err := s.files.UploadPart(ctx)
	if err != nil {
		return nil, err
	}
	// The other side copies a message after it has taken it, and is done when it takes the next
	// one: two buffers by turns are enough.
	buf, other := make([]byte, piece), make([]byte, piece)
	for ; ; buf, other = other, buf {
		n, err := fill(from, buf)
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, brokenForm(err)
		}
		if n > 0 && stream.Send(&v1.UploadPartRequest{Data: buf[:n]}) != nil {
			break // the answer says why
		}
		if err != nil {
			break
		}
	}
	return stream.CloseAndReceive()
}

// fill reads until buf is full or the reader ends. io.ReadFull would not tell a part that ends
// from one that breaks off.
func fill(r io.Reader, buf []byte) (n int, err error) {
	for n < len(buf) && err == nil {
		var more int
		more, err = r.Read(buf[n:])
		n += more
	}
	return n, err
}
