package openai

import (
	"fmt"
	"net/http"
	"strings"

	"granary.dev/granary/gateway/openai/wire"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxBatchFiles is the maximum number of files in a batch.
const maxBatchFiles = 2000

type newBatchRequest struct {
	FileIDs    []string     `json:"file_ids"`
	Attributes attributes   `json:"attributes"`
	Chunking   *strategy    `json:"chunking_strategy"`
	Files      []attachment `json:"files"`
}

// documents converts a batch's files. Those given only by id share attributes and chunking; the others have their own.
func (b *newBatchRequest) documents() ([]*v1.FileDocument, error) {
	files, at := b.Files, "files"
	if len(files) == 0 {
		at = "file_ids"
		for _, id := range b.FileIDs {
			files = append(files, attachment{FileID: id, Attributes: b.Attributes, Chunking: b.Chunking})
		}
	}
	switch {
	case len(b.Files) > 0 && len(b.FileIDs) > 0:
		return nil, wire.Invalid("files", "Set either 'file_ids' or 'files', not both.")
	case len(files) == 0:
		return nil, wire.Invalid("file_ids", "Either 'file_ids' or 'files' is required.")
	case len(files) > maxBatchFiles:
		return nil, wire.Invalid(at, fmt.Sprintf("A batch can contain at most %d files.", maxBatchFiles))
	}
	out := make([]*v1.FileDocument, len(files))
	for i := range files {
		place := ""
		if len(b.Files) > 0 {
			place = fmt.Sprintf("files[%d].", i)
		}
		d, err := files[i].document(place)
		if err != nil {
			return nil, err
		}
		out[i] = d
	}
	return out, nil
}

// batch is a file batch of a vector store.
type batch struct {
	ID            string `json:"id"`
	Object        string `json:"object"`
	CreatedAt     int64  `json:"created_at"`
	VectorStoreID string `json:"vector_store_id"`
	Status        string `json:"status"`
	FileCounts    counts `json:"file_counts"`
}

func newBatchOf(store, id string, states map[string]int64) *batch {
	b := &batch{
		ID:            batchPrefix + id,
		Object:        "vector_store.files_batch",
		CreatedAt:     batchCreateTime(id),
		VectorStoreID: storePrefix + strings.TrimPrefix(store, basesPrefix),
		Status:        completed,
		FileCounts:    countsOf(states),
	}
	switch c := b.FileCounts; {
	case c.InProgress > 0:
		b.Status = inProgress
	case c.Cancelled > 0:
		b.Status = cancelled
	case c.Failed > 0 && c.Failed == c.Total:
		b.Status = failed
	}
	return b
}

func batchOfPath(r *http.Request) (string, error) {
	id := strings.TrimPrefix(r.PathValue("batch"), batchPrefix)
	if !batchID.MatchString(id) {
		return "", noBatch(r)
	}
	return id, nil
}

func (s *server) createBatch(w http.ResponseWriter, r *http.Request) (any, error) {
	store, err := storeOfPath(r)
	if err != nil {
		return nil, err
	}
	var in newBatchRequest
	if err := wire.Read(w, r, &in); err != nil {
		return nil, err
	}
	files, err := in.documents()
	if err != nil {
		return nil, err
	}
	return s.addBatch(r, store, files)
}

// addBatch puts files into a vector store.
func (s *server) addBatch(r *http.Request, store string, files []*v1.FileDocument) (*batch, error) {
	got, err := s.documents.BatchCreateDocuments(r.Context(), &v1.BatchCreateDocumentsRequest{
		Parent:    store,
		Documents: files,
		Batch:     newBatch(s.now()),
	})
	if err != nil {
		return nil, err
	}
	return newBatchOf(store, got.GetBatch(), got.GetStateCounts()), nil
}

func (s *server) getBatch(w http.ResponseWriter, r *http.Request) (any, error) {
	store, err := storeOfPath(r)
	if err != nil {
		return nil, err
	}
	id, err := batchOfPath(r)
	if err != nil {
		return nil, err
	}
	var b *batch
	err = s.await(w, r, store, "", func() (int64, error) {
		got, err := s.documents.ListDocuments(r.Context(), &v1.ListDocumentsRequest{
			Parent:   store,
			Batch:    id,
			PageSize: 1,
		})
		if err != nil {
			return 0, err
		}
		if len(got.GetStateCounts()) == 0 {
			return 0, noBatch(r)
		}
		b = newBatchOf(store, id, got.GetStateCounts())
		return b.FileCounts.InProgress, nil
	})
	return b, err
}

// cancelBatch cancels the files in progress; completed ones stay.
func (s *server) cancelBatch(_ http.ResponseWriter, r *http.Request) (any, error) {
	store, err := storeOfPath(r)
	if err != nil {
		return nil, err
	}
	id, err := batchOfPath(r)
	if err != nil {
		return nil, err
	}
	got, err := s.documents.BatchCancelDocuments(r.Context(), &v1.BatchCancelDocumentsRequest{Parent: store, Batch: id})
	if err != nil {
		return nil, err
	}
	if len(got.GetStateCounts()) == 0 {
		return nil, noBatch(r)
	}
	return newBatchOf(store, id, got.GetStateCounts()), nil
}
