package openai

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/gateway/openai/wire"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Bounds of a file's expiry.
const (
	fileLeast = time.Hour
	fileMost  = 30 * 24 * time.Hour
)

// fileExpiry is when a file expires.
type fileExpiry struct {
	Anchor  string `json:"anchor"`
	Seconds int64  `json:"seconds"`
}

// put sets a file's expiry.
func (e *fileExpiry) put(spec *v1.FileSpec) error {
	if e == nil {
		return nil
	}
	ttl := time.Duration(e.Seconds) * time.Second
	switch {
	case e.Anchor != "created_at":
		return wire.Invalid("expires_after.anchor", "The expiration anchor of a file must be 'created_at'.")
	case e.Seconds < int64(fileLeast/time.Second) || e.Seconds > int64(fileMost/time.Second):
		return wire.Invalid("expires_after.seconds", fmt.Sprintf("A file must expire after %d to %d seconds.",
			int64(fileLeast/time.Second), int64(fileMost/time.Second)))
	}
	spec.Expiration = &v1.FileSpec_Ttl{Ttl: durationpb.New(ttl)}
	return nil
}

// expiry reads a file's expiry from a form.
func (f *form) expiry() (*fileExpiry, error) {
	anchor, seconds := f.fields["expires_after[anchor]"], f.fields["expires_after[seconds]"]
	if anchor == "" && seconds == "" {
		return nil, nil
	}
	n, err := strconv.ParseInt(seconds, 10, 64)
	if err != nil {
		return nil, wire.Invalid("expires_after.seconds", "The expiration of a file must be a number of seconds.")
	}
	return &fileExpiry{Anchor: anchor, Seconds: n}, nil
}

func (s *server) createFile(_ http.ResponseWriter, r *http.Request) (any, error) {
	f, err := s.receive(r, "file")
	if err != nil {
		return nil, err
	}
	spec := &v1.FileSpec{DisplayName: f.filename, Purpose: f.fields["purpose"], MediaType: f.mediaType}
	if spec.GetPurpose() == "" {
		return nil, wire.Invalid("purpose", "Missing required parameter: 'purpose'.")
	}
	expiry, err := f.expiry()
	if err != nil {
		return nil, err
	}
	if err := expiry.put(spec); err != nil {
		return nil, err
	}
	got, err := s.files.CreateFile(r.Context(), &v1.CreateFileRequest{Spec: spec, UploadTokens: []string{f.token}})
	if err != nil {
		return nil, err
	}
	return fileOf(got.GetFile()), nil
}

func fileOfPath(r *http.Request) (string, error) {
	id := r.PathValue("file")
	if !documentID.MatchString(id) {
		return "", noFile(id)
	}
	return filesPrefix + id, nil
}

func (s *server) getFile(_ http.ResponseWriter, r *http.Request) (any, error) {
	name, err := fileOfPath(r)
	if err != nil {
		return nil, err
	}
	got, err := s.files.GetFile(r.Context(), &v1.GetFileRequest{Name: name})
	if err != nil {
		return nil, err
	}
	return fileOf(got.GetFile()), nil
}

// deleteFile also removes the file from all vector stores.
func (s *server) deleteFile(_ http.ResponseWriter, r *http.Request) (any, error) {
	name, err := fileOfPath(r)
	if err != nil {
		return nil, err
	}
	if _, err := s.files.DeleteFile(r.Context(), &v1.DeleteFileRequest{Name: name}); err != nil {
		return nil, err
	}
	return deleted{ID: r.PathValue("file"), Object: "file", Deleted: true}, nil
}

func (s *server) fileContent(w http.ResponseWriter, r *http.Request) (any, error) {
	name, err := fileOfPath(r)
	if err != nil {
		return nil, err
	}
	var out *body
	err = s.download(r.Context(), name, func(f *v1.File, data []byte) {
		if out == nil {
			w.Header().Set("Content-Length", strconv.FormatInt(f.GetSizeBytes(), 10))
			w.Header().Set("X-Content-Type-Options", "nosniff")
			out = &body{w: w}
			out.header("application/octet-stream")
		}
		out.write(data)
	})
	if err != nil && out != nil {
		out.abort()
	}
	return nil, err
}

// download reads a file's bytes. The first message carries the file's metadata, also if the file is empty.
func (s *server) download(ctx context.Context, name string, take func(f *v1.File, data []byte)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := s.files.DownloadFile(ctx, &v1.DownloadFileRequest{Name: name})
	if err != nil {
		return err
	}
	for {
		got, err := stream.Receive()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		take(got.GetFile(), got.GetData())
	}
}
