package openai

import (
	"crypto/md5" //nolint:gosec // OpenAI's clients send this sum, against errors on the way
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/gateway/openai/wire"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// uploadTTL is how long an upload may take; unused parts are deleted afterwards.
const uploadTTL = 24 * time.Hour

const maxUploadBytes = 512 << 20

// upload is a multipart upload. Its id encodes the client's parameters in base64, so no node keeps state. It is
// unsigned because it grants nothing: the API binds the parts to their sender.
type upload struct {
	Bytes    int64       `json:"b"`
	Filename string      `json:"f"`
	Type     string      `json:"t,omitempty"`
	Purpose  string      `json:"p"`
	Expires  *fileExpiry `json:"e,omitempty"`
	Created  int64       `json:"c"`
}

func (u *upload) id() string {
	data, err := json.Marshal(u)
	if err != nil { // strings and numbers always encode
		return ""
	}
	return uploadPrefix + base64.RawURLEncoding.EncodeToString(data)
}

func (s *server) uploadOfPath(r *http.Request) (*upload, error) {
	var u upload
	data, err := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(r.PathValue("upload"), uploadPrefix))
	if err != nil || json.Unmarshal(data, &u) != nil || u.Created == 0 {
		return nil, notFound("UPLOAD_INVALID", "upload_id", "No upload found with this id.")
	}
	if s.now().After(u.end()) {
		return nil, wire.Invalid("upload_id", "The upload expired after 24 hours. Start a new upload.")
	}
	return &u, nil
}

func (u *upload) end() time.Time { return time.Unix(u.Created, 0).Add(uploadTTL) }

// uploadObject is an upload as clients see it.
type uploadObject struct {
	ID        string `json:"id"`
	Object    string `json:"object"`
	Bytes     int64  `json:"bytes"`
	CreatedAt int64  `json:"created_at"`
	ExpiresAt int64  `json:"expires_at"`
	Filename  string `json:"filename"`
	Purpose   string `json:"purpose"`
	Status    string `json:"status"`
	File      *file  `json:"file"`
}

func (u *upload) object(status string, f *file) *uploadObject {
	return &uploadObject{
		ID:        u.id(),
		Object:    "upload",
		Bytes:     u.Bytes,
		CreatedAt: u.Created,
		ExpiresAt: u.end().Unix(),
		Filename:  u.Filename,
		Purpose:   u.Purpose,
		Status:    status,
		File:      f,
	}
}

func (s *server) createUpload(w http.ResponseWriter, r *http.Request) (any, error) {
	var in struct {
		Bytes    int64       `json:"bytes"`
		Filename string      `json:"filename"`
		MimeType string      `json:"mime_type"`
		Purpose  string      `json:"purpose"`
		Expires  *fileExpiry `json:"expires_after"`
	}
	if err := wire.Read(w, r, &in); err != nil {
		return nil, err
	}
	if err := in.Expires.put(&v1.FileSpec{}); err != nil {
		return nil, err
	}
	switch {
	case in.Filename == "" || in.Purpose == "":
		return nil, wire.Invalid("filename", "An upload requires 'bytes', 'filename', 'mime_type' and 'purpose'.")
	case in.Bytes < 1 || in.Bytes > maxUploadBytes:
		return nil, wire.Invalid("bytes", fmt.Sprintf("The upload size must be between 1 and %d bytes.",
			maxUploadBytes))
	}
	u := &upload{
		Bytes:    in.Bytes,
		Filename: in.Filename,
		Type:     mediaTypeOf(in.Filename, in.MimeType),
		Purpose:  in.Purpose,
		Expires:  in.Expires,
		Created:  s.now().Unix(),
	}
	return s.checked(r, u.object("pending", nil))
}

// checked answers a call that needs only a check of the credential.
func (s *server) checked(r *http.Request, out any) (any, error) {
	if _, err := s.access.WhoAmI(r.Context(), &v1.WhoAmIRequest{}); err != nil {
		return nil, err
	}
	return out, nil
}

type uploadPart struct {
	ID        string `json:"id"`
	Object    string `json:"object"`
	CreatedAt int64  `json:"created_at"`
	UploadID  string `json:"upload_id"`
}

// addPart stores a part. Its id is its size followed by the API's upload token.
func (s *server) addPart(_ http.ResponseWriter, r *http.Request) (any, error) {
	u, err := s.uploadOfPath(r)
	if err != nil {
		return nil, err
	}
	f, err := s.receive(r, "data")
	if err != nil {
		return nil, err
	}
	return uploadPart{
		ID:        fmt.Sprintf("%s%d.%s", partPrefix, f.size, f.token),
		Object:    "upload.part",
		CreatedAt: s.now().Unix(),
		UploadID:  u.id(),
	}, nil
}

// tokens returns those of an upload's parts, whose sizes must add up to the declared size.
func (u *upload) tokens(parts []string) ([]string, error) {
	out, sum := make([]string, len(parts)), int64(0)
	for i, id := range parts {
		size, token, ok := strings.Cut(strings.TrimPrefix(id, partPrefix), ".")
		n, err := strconv.ParseInt(size, 10, 64)
		if !ok || err != nil || n < 0 {
			return nil, wire.Invalid(fmt.Sprintf("part_ids[%d]", i), "Invalid part id.")
		}
		out[i], sum = token, sum+n
	}
	if sum != u.Bytes {
		return nil, wire.Invalid("part_ids", fmt.Sprintf("The parts total %d bytes, but the upload declared %d.",
			sum, u.Bytes))
	}
	return out, nil
}

// completeUpload creates a file from parts. Clients retry after a lost response, so the same parts of one upload give
// the same file.
func (s *server) completeUpload(w http.ResponseWriter, r *http.Request) (any, error) {
	u, err := s.uploadOfPath(r)
	if err != nil {
		return nil, err
	}
	var in struct {
		PartIDs []string `json:"part_ids"`
		MD5     string   `json:"md5"`
	}
	if err := wire.Read(w, r, &in); err != nil {
		return nil, err
	}
	tokens, err := u.tokens(in.PartIDs)
	if err != nil {
		return nil, err
	}
	key := sha256.Sum256([]byte(u.id() + "\n" + strings.Join(in.PartIDs, "\n")))
	spec := &v1.FileSpec{
		DisplayName: u.Filename,
		Purpose:     u.Purpose,
		MediaType:   u.Type,
		RequestId:   "upload-" + hex.EncodeToString(key[:16]),
	}
	if err := u.Expires.put(spec); err != nil {
		return nil, err
	}
	got, err := s.files.CreateFile(r.Context(), &v1.CreateFileRequest{Spec: spec, UploadTokens: tokens})
	if err != nil {
		return nil, err
	}
	if in.MD5 != "" {
		if err := s.compare(r, got.GetFile(), in.MD5); err != nil {
			return nil, err
		}
	}
	return u.object("completed", fileOf(got.GetFile())), nil
}

// compare deletes a new file whose checksum differs from the client's.
func (s *server) compare(r *http.Request, f *v1.File, want string) error {
	sum := md5.New() //nolint:gosec // see above
	if err := s.download(r.Context(), f.GetName(), func(_ *v1.File, data []byte) { sum.Write(data) }); err != nil {
		return err
	}
	if strings.EqualFold(hex.EncodeToString(sum.Sum(nil)), want) {
		return nil
	}
	if _, err := s.files.DeleteFile(r.Context(), &v1.DeleteFileRequest{Name: f.GetName()}); err != nil {
		return err
	}
	return wire.Invalid("md5",
		"The MD5 checksum does not match. A part is corrupt, or the parts are in the wrong order.")
}

// cancelUpload reports an upload as canceled. Its parts are deleted within a day.
func (s *server) cancelUpload(_ http.ResponseWriter, r *http.Request) (any, error) {
	u, err := s.uploadOfPath(r)
	if err != nil {
		return nil, err
	}
	return s.checked(r, u.object(cancelled, nil))
}
