package openai

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/gateway/openai/wire"
	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// attributes are the attributes of a request. Numbers are a [json.Number], which keeps all digits.
type attributes map[string]any

// UnmarshalJSON implements json.Unmarshaler.
func (a *attributes) UnmarshalJSON(data []byte) error {
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	return d.Decode((*map[string]any)(a))
}

// typedOf converts attributes to a document's metadata.
func typedOf(at string, attributes map[string]any) (map[string]*v1.MetadataValue, error) {
	out := make(map[string]*v1.MetadataValue, len(attributes))
	for key, value := range attributes {
		v, err := typedmeta.FromJSON(value)
		if err != nil {
			return nil, wire.Invalid(at, fmt.Sprintf("Invalid value for '%.64s': %v.", key, err))
		}
		out[key] = v
	}
	return out, nil
}

// attachment says how a file is put into a vector store.
type attachment struct {
	FileID     string     `json:"file_id"`
	Attributes attributes `json:"attributes"`
	Chunking   *strategy  `json:"chunking_strategy"`
}

// attach creates a document from a file. The same file gives the same document, so the call is idempotent.
func (s *server) attach(w http.ResponseWriter, r *http.Request) (any, error) {
	name, err := storeOfPath(r)
	if err != nil {
		return nil, err
	}
	var in attachment
	if err := wire.Read(w, r, &in); err != nil {
		return nil, err
	}
	d, err := in.document("")
	if err != nil {
		return nil, err
	}
	got, err := s.documents.CreateDocument(r.Context(), &v1.CreateDocumentRequest{
		Spec:   &v1.DocumentSpec{KnowledgeBase: name, TypedMetadata: d.GetTypedMetadata(), Chunking: d.GetChunking()},
		Source: &v1.CreateDocumentRequest_File{File: d.GetFile()}})
	if err != nil {
		return nil, missingFile(err, in.FileID)
	}
	return storeFileOf(got.GetDocument()), nil
}

// document validates an attachment at the given path of a request.
func (a *attachment) document(at string) (*v1.FileDocument, error) {
	switch {
	case a.FileID == "":
		return nil, wire.Invalid(at+"file_id", "Missing required parameter: '"+at+"file_id'.")
	case !documentID.MatchString(a.FileID):
		return nil, noFile(a.FileID)
	}
	metadata, err := typedOf(at+"attributes", a.Attributes)
	if err != nil {
		return nil, err
	}
	chunking, err := a.Chunking.config(at + "chunking_strategy")
	if err != nil {
		return nil, err
	}
	return &v1.FileDocument{File: a.FileID, TypedMetadata: metadata, Chunking: chunking}, nil
}

// missingFile names the file that the API did not find.
func missingFile(err error, id string) error {
	if wire.ErrorOf(err).Code == "FILE_NOT_FOUND" && id != "" {
		return noFile(id)
	}
	return err
}

func (s *server) getStoreFile(w http.ResponseWriter, r *http.Request) (any, error) {
	name, err := documentOfPath(r)
	if err != nil {
		return nil, err
	}
	store, _, _ := strings.Cut(name, documentsInfix)
	var f *storeFile
	err = s.await(w, r, store, name, func() (open int64, err error) {
		got, err := s.documents.GetDocument(r.Context(), &v1.GetDocumentRequest{Name: name})
		if err != nil {
			return 0, err
		}
		if f = storeFileOf(got.GetDocument()); f.Status == inProgress {
			open = 1
		}
		return open, nil
	})
	if err != nil {
		return nil, err
	}
	if f.Status == cancelled && r.Header.Get("X-Stainless-Poll-Helper") != "" {
		// Older Node.js clients poll a canceled file forever, without a pause.
		f.Status, f.LastError = failed, &lastError{Code: "server_error", Message: "Processing was cancelled."}
	}
	return f, nil
}

// updateStoreFile replaces the attributes; null clears them.
func (s *server) updateStoreFile(w http.ResponseWriter, r *http.Request) (any, error) {
	name, err := documentOfPath(r)
	if err != nil {
		return nil, err
	}
	var in struct {
		Attributes sent[attributes] `json:"attributes"`
	}
	if err := wire.Read(w, r, &in); err != nil {
		return nil, err
	}
	if !in.Attributes.there {
		return nil, wire.Invalid("attributes", "Missing required parameter: 'attributes'.")
	}
	metadata, err := typedOf("attributes", in.Attributes.value)
	if err != nil {
		return nil, err
	}
	got, err := s.documents.UpdateDocument(r.Context(), &v1.UpdateDocumentRequest{
		Document:   &v1.Document{Name: name, TypedMetadata: metadata},
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"typed_metadata"}},
	})
	if err != nil {
		return nil, err
	}
	return storeFileOf(got.GetDocument()), nil
}

// detach deletes the document and keeps the file. Once it has responded, searches no longer find the document.
func (s *server) detach(_ http.ResponseWriter, r *http.Request) (any, error) {
	name, err := documentOfPath(r)
	if err != nil {
		return nil, err
	}
	if _, err := s.documents.DeleteDocument(r.Context(), &v1.DeleteDocumentRequest{Name: name}); err != nil {
		return nil, err
	}
	return deleted{ID: r.PathValue("file"), Object: "vector_store.file.deleted", Deleted: true}, nil
}

// textPiece is how much extracted text one API call returns.
const textPiece = 1 << 20

// storeFileContent streams the extracted text, which can be large.
func (s *server) storeFileContent(w http.ResponseWriter, r *http.Request) (any, error) {
	name, err := documentOfPath(r)
	if err != nil {
		return nil, err
	}
	in := &v1.GetDocumentTextRequest{Name: name, MaxBytes: textPiece}
	got, err := s.documents.GetDocumentText(r.Context(), in)
	if err != nil {
		return nil, err
	}
	out := &body{w: w}
	out.header("application/json")
	out.write([]byte(`{"object":"vector_store.file_content.page","data":[`))
	for version, comma := got.GetVersion(), ""; ; comma = "," {
		item, err := json.Marshal(map[string]string{
			"type": "text",
			"text": strings.ToValidUTF8(got.GetText(), "\uFFFD"),
		})
		if err != nil {
			out.abort()
		}
		out.write([]byte(comma), item)
		in.Offset = got.GetOffset() + int64(len(got.GetText()))
		if got.GetText() == "" || in.GetOffset() >= got.GetTotalBytes() {
			break
		}
		if got, err = s.documents.GetDocumentText(r.Context(), in); err != nil || got.GetVersion() != version {
			out.abort() // a truncated text must not look complete
		}
	}
	out.write([]byte(`],"has_more":false,"next_page":null}` + "\n"))
	return nil, nil
}
