package openai

import (
	"context"
	"errors"
	"io"
	"mime/multipart"
	"net/http"
	"path"
	"strings"

	"granary.dev/granary/client/streamio"
	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/openai/wire"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	maxFieldBytes = 4 << 10 // bytes of a non-file field
	fieldsMost    = 32
	piece         = 256 << 10 // bytes of a file per message
)

// form is a parsed multipart/form-data body. Its file is already stored.
type form struct {
	fields    map[string]string
	filename  string
	mediaType string
	token     string // upload token of the file; "" if there is none
	size      int64
}

// receive reads a form with a file in the named field. Fields may come in any order: the Node.js client sends the file
// first.
func (s *server) receive(r *http.Request, field string) (*form, error) {
	reader, err := inprocess.MultipartReader(r, 2*piece)
	if err != nil {
		return nil, wire.Invalid(
			field,
			"This endpoint requires multipart/form-data with a file in the field '"+field+"'.",
		)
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
			value, err := io.ReadAll(io.LimitReader(part, maxFieldBytes+1))
			if err != nil || len(value) > maxFieldBytes {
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

// mediaTypeOf returns a file's declared type only if its name has no extension. Clients guess from the name, while the
// server also sees the bytes.
func mediaTypeOf(name, said string) string {
	if path.Ext(name) != "" || !strings.Contains(said, "/") || strings.HasPrefix(said, "application/octet-stream") {
		return ""
	}
	return said
}

// store streams bytes into the store.
func (s *server) store(ctx context.Context, from io.Reader) (*v1.UploadPartResponse, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // discards an incomplete upload
	stream, err := s.files.UploadPart(ctx)
	if err != nil {
		return nil, err
	}
	// The receiver copies a message after accepting it, and is done once it accepts the next, so two alternating
	// buffers suffice.
	buf, other := make([]byte, piece), make([]byte, piece)
	for ; ; buf, other = other, buf {
		n, isLast, err := streamio.ReadPart(from, buf)
		if err != nil {
			return nil, brokenForm(err)
		}
		if n > 0 && stream.Send(&v1.UploadPartRequest{Data: buf[:n]}) != nil {
			break // the response has the error
		}
		if isLast {
			break
		}
	}
	return stream.CloseAndReceive()
}
