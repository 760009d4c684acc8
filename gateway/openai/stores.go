package openai

import (
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/gateway/openai/wire"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// lastActive is the only supported anchor of a vector store's expiry.
const lastActive = "last_active_at"

// sent is a field that was present in the request, possibly as null.
type sent[T any] struct {
	there, null bool
	value       T
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *sent[T]) UnmarshalJSON(data []byte) error {
	s.there, s.null = true, string(data) == "null"
	return json.Unmarshal(data, &s.value)
}

func (e *expiresAfter) idle() (*durationpb.Duration, error) {
	switch {
	case e == nil:
		return nil, nil
	case e.Anchor != lastActive:
		return nil, wire.Invalid("expires_after.anchor",
			"The expiration anchor of a vector store must be 'last_active_at'.")
	case e.Days < 1 || e.Days > 36_500:
		return nil, wire.Invalid("expires_after.days", "A vector store must expire after 1 to 36500 days.")
	}
	return durationpb.New(time.Duration(e.Days) * day), nil
}

type newStore struct {
	Name        string            `json:"name"`
	Description string            `json:"description"`
	FileIDs     []string          `json:"file_ids"`
	Chunking    *strategy         `json:"chunking_strategy"`
	Expires     *expiresAfter     `json:"expires_after"`
	Metadata    map[string]string `json:"metadata"`
}

// createStore creates a knowledge base and adds files to it.
func (s *server) createStore(w http.ResponseWriter, r *http.Request) (any, error) {
	var in newStore
	if err := wire.Read(w, r, &in); err != nil {
		return nil, err
	}
	idle, err := in.Expires.idle()
	if err != nil {
		return nil, err
	}
	var files []*v1.FileDocument
	if len(in.FileIDs) > 0 {
		if files, err = (&newBatchRequest{FileIDs: in.FileIDs, Chunking: in.Chunking}).documents(); err != nil {
			return nil, err
		}
	}
	made, err := s.bases.CreateKnowledgeBase(r.Context(), &v1.CreateKnowledgeBaseRequest{
		KnowledgeBaseId: newBase(),
		DisplayName:     in.Name,
		Description:     in.Description,
		Labels:          in.Metadata,
		ExpireAfterIdle: idle,
	})
	if err != nil {
		return nil, err
	}
	store := storeOf(made.GetKnowledgeBase())
	if len(files) == 0 {
		return store, nil
	}
	b, err := s.addBatch(r, made.GetKnowledgeBase().GetName(), files)
	if err != nil {
		return nil, s.undo(r, made.GetKnowledgeBase(), err)
	}
	store.FileCounts, store.Status = b.FileCounts, b.Status
	return store, nil
}

// undo deletes a new knowledge base whose files could not be added. Its creator may lack the permission to delete it;
// the error then says that it exists.
func (s *server) undo(r *http.Request, store *v1.KnowledgeBase, cause error) error {
	_, err := s.bases.DeleteKnowledgeBase(r.Context(), &v1.DeleteKnowledgeBaseRequest{Name: store.GetName()})
	if err == nil {
		return cause
	}
	e := *wire.ErrorOf(cause)
	e.Message += fmt.Sprintf(" The vector store '%s' was created without files.", storeOf(store).ID)
	return &e
}

func (s *server) getStore(_ http.ResponseWriter, r *http.Request) (any, error) {
	name, err := storeOfPath(r)
	if err != nil {
		return nil, err
	}
	got, err := s.bases.GetKnowledgeBase(r.Context(), &v1.GetKnowledgeBaseRequest{Name: name})
	if err != nil {
		return nil, err
	}
	return storeOf(got.GetKnowledgeBase()), nil
}

// updateStore updates the fields that are present; null clears one.
func (s *server) updateStore(w http.ResponseWriter, r *http.Request) (any, error) {
	name, err := storeOfPath(r)
	if err != nil {
		return nil, err
	}
	var in struct {
		Name     sent[string]            `json:"name"`
		Metadata sent[map[string]string] `json:"metadata"`
		Expires  sent[*expiresAfter]     `json:"expires_after"`
	}
	if err := wire.Read(w, r, &in); err != nil {
		return nil, err
	}
	idle, err := in.Expires.value.idle()
	if err != nil {
		return nil, err
	}
	mask := &fieldmaskpb.FieldMask{}
	for path, there := range map[string]bool{"display_name": in.Name.there, "labels": in.Metadata.there, "expire_after_idle": in.Expires.there} {
		if there {
			mask.Paths = append(mask.Paths, path)
		}
	}
	if len(mask.GetPaths()) == 0 {
		return s.getStore(w, r)
	}
	got, err := s.bases.UpdateKnowledgeBase(r.Context(), &v1.UpdateKnowledgeBaseRequest{
		UpdateMask: mask,
		KnowledgeBase: &v1.KnowledgeBase{
			Name:            name,
			DisplayName:     in.Name.value,
			Labels:          in.Metadata.value,
			ExpireAfterIdle: idle,
		},
	})
	if err != nil {
		return nil, err
	}
	return storeOf(got.GetKnowledgeBase()), nil
}

func (s *server) deleteStore(_ http.ResponseWriter, r *http.Request) (any, error) {
	name, err := storeOfPath(r)
	if err != nil {
		return nil, err
	}
	if _, err := s.bases.DeleteKnowledgeBase(r.Context(), &v1.DeleteKnowledgeBaseRequest{Name: name}); err != nil {
		return nil, err
	}
	return deleted{ID: r.PathValue("store"), Object: "vector_store.deleted", Deleted: true}, nil
}
