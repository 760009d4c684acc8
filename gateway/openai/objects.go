package openai

import (
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// file is a file of the tenant.
type file struct {
	ID        string `json:"id"`
	Object    string `json:"object"`
	Bytes     int64  `json:"bytes"`
	CreatedAt int64  `json:"created_at"`
	ExpiresAt *int64 `json:"expires_at"`
	Filename  string `json:"filename"`
	Purpose   string `json:"purpose"`
	Status    string `json:"status"`
}

func fileOf(f *v1.File) *file {
	return &file{
		ID:        strings.TrimPrefix(f.GetName(), filesPrefix),
		Object:    "file",
		Bytes:     f.GetSizeBytes(),
		CreatedAt: f.GetCreateTime().GetSeconds(),
		ExpiresAt: seconds(f.GetExpireTime()),
		Filename:  f.GetDisplayName(),
		Purpose:   f.GetPurpose(),
		Status:    "processed",
	}
}

// counts are file counts by status.
type counts struct {
	InProgress int64 `json:"in_progress"`
	Completed  int64 `json:"completed"`
	Failed     int64 `json:"failed"`
	Cancelled  int64 `json:"cancelled"`
	Total      int64 `json:"total"`
}

// countsOf sums the API's document counts by state. Documents being deleted are not counted.
func countsOf(states map[string]int64) (c counts) {
	for state, n := range states {
		switch statusOf(v1.DocumentState(v1.DocumentState_value["DOCUMENT_STATE_"+state])) {
		case inProgress:
			c.InProgress += n
		case completed:
			c.Completed += n
		case failed:
			c.Failed += n
		case cancelled:
			c.Cancelled += n
		}
	}
	c.Total = c.InProgress + c.Completed + c.Failed + c.Cancelled
	return c
}

// The statuses of files and batches in a vector store.
const (
	inProgress = "in_progress"
	completed  = "completed"
	failed     = "failed"
	cancelled  = "cancelled"
)

func statusOf(state v1.DocumentState) string {
	switch state {
	case v1.DocumentState_DOCUMENT_STATE_READY, v1.DocumentState_DOCUMENT_STATE_READY_EMPTY:
		return completed
	case v1.DocumentState_DOCUMENT_STATE_FAILED:
		return failed
	case v1.DocumentState_DOCUMENT_STATE_CANCELLED:
		return cancelled
	case v1.DocumentState_DOCUMENT_STATE_UNSPECIFIED, v1.DocumentState_DOCUMENT_STATE_DELETING:
		return ""
	}
	return inProgress
}

// statesOf returns the document states of a status, for list filters.
func statesOf(status string) (states []v1.DocumentState) {
	for n := range v1.DocumentState_name {
		if s := v1.DocumentState(n); statusOf(s) == status {
			states = append(states, s)
		}
	}
	return states
}

type expiresAfter struct {
	Anchor string `json:"anchor"`
	Days   int64  `json:"days"`
}

const day = 24 * time.Hour

// vectorStore is a knowledge base.
type vectorStore struct {
	ID           string            `json:"id"`
	Object       string            `json:"object"`
	CreatedAt    int64             `json:"created_at"`
	Name         string            `json:"name"`
	Description  *string           `json:"description"`
	UsageBytes   int64             `json:"usage_bytes"`
	Status       string            `json:"status"`
	FileCounts   counts            `json:"file_counts"`
	ExpiresAfter *expiresAfter     `json:"expires_after"`
	ExpiresAt    *int64            `json:"expires_at"`
	LastActiveAt *int64            `json:"last_active_at"`
	Metadata     map[string]string `json:"metadata"`
}

func storeOf(k *v1.KnowledgeBase) *vectorStore {
	id := strings.TrimPrefix(k.GetName(), basesPrefix)
	s := &vectorStore{
		ID:           storePrefix + id,
		Object:       "vector_store",
		CreatedAt:    k.GetCreateTime().GetSeconds(),
		Name:         k.GetDisplayName(),
		UsageBytes:   k.GetSourceBytes(),
		Status:       completed,
		FileCounts:   countsOf(k.GetDocumentCounts()),
		ExpiresAt:    seconds(k.GetExpireTime()),
		LastActiveAt: seconds(k.GetLastUseTime()),
		Metadata:     k.GetLabels(),
	}
	if s.Name == "" && !generatedID.MatchString(id) { // the user chose the id, so it serves as the name
		s.Name = id
	}
	if d := k.GetDescription(); d != "" {
		s.Description = &d
	}
	if s.FileCounts.InProgress > 0 {
		s.Status = inProgress
	}
	if idle := k.GetExpireAfterIdle(); idle != nil {
		s.ExpiresAfter = &expiresAfter{Anchor: lastActive, Days: int64((idle.AsDuration() + day - 1) / day)}
	}
	if s.LastActiveAt == nil {
		s.LastActiveAt = seconds(k.GetUpdateTime())
	}
	if s.Metadata == nil {
		s.Metadata = map[string]string{}
	}
	return s
}

// storeFile is a document.
type storeFile struct {
	ID            string         `json:"id"`
	Object        string         `json:"object"`
	CreatedAt     int64          `json:"created_at"`
	UsageBytes    int64          `json:"usage_bytes"`
	VectorStoreID string         `json:"vector_store_id"`
	Status        string         `json:"status"`
	LastError     *lastError     `json:"last_error"`
	Attributes    map[string]any `json:"attributes"`
	Chunking      *strategy      `json:"chunking_strategy"`
}

type lastError struct {
	Code    string `json:"code"`
	Message string `json:"message"`
}

func storeFileOf(d *v1.Document) *storeFile {
	base, id := splitDocument(d.GetName())
	f := &storeFile{
		ID:            id,
		Object:        "vector_store.file",
		CreatedAt:     d.GetCreateTime().GetSeconds(),
		UsageBytes:    d.GetSizeBytes(),
		VectorStoreID: storePrefix + base,
		Status:        statusOf(d.GetState()),
		Attributes:    typedmeta.MapToJSON(d.GetMetadata(), d.GetTypedMetadata()),
		Chunking:      strategyOf(d.GetChunking()),
	}
	if e := d.GetError(); e != nil && f.Status == failed {
		f.LastError = &lastError{Code: errorCode(e.GetReason()), Message: e.GetReason() + ": " + e.GetMessage()}
	}
	return f
}

// errorCode is one of the three codes that OpenAI has for files that failed.
func errorCode(reason string) string {
	switch reason {
	case "UNSUPPORTED_TYPE":
		return "unsupported_file"
	case "MALFORMED", "ENCRYPTED", "ENCRYPTED_PDF", "TOO_LARGE", "TEXT_TOO_LARGE", "TOO_MANY_PAGES", "TOO_DEEP",
		"ARCHIVE_TOO_LARGE", "INVALID_TEXT":
		return "invalid_file"
	}
	return "server_error"
}

// list is a page.
type list struct {
	Object  string  `json:"object"`
	Data    any     `json:"data"`
	FirstID *string `json:"first_id"`
	LastID  *string `json:"last_id"`
	HasMore bool    `json:"has_more"`
}

func listOf[T any](data []T, more bool, id func(T) string) *list {
	l := &list{Object: "list", Data: data, HasMore: more}
	if len(data) > 0 {
		first, last := id(data[0]), id(data[len(data)-1])
		l.FirstID, l.LastID = &first, &last
	} else {
		l.Data = []T{}
	}
	return l
}

// deleted is the response to a deletion.
type deleted struct {
	ID      string `json:"id"`
	Object  string `json:"object"`
	Deleted bool   `json:"deleted"`
}

func seconds(t *timestamppb.Timestamp) *int64 {
	if t == nil {
		return nil
	}
	return &t.Seconds
}
