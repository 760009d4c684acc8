package content

import (
	"math"
	"strings"
	"unicode"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Sizes in bytes that the rules of granary.v1.Record allow for certain.
const (
	safeKeyBytes   = 64
	safeValueBytes = 1024
	maxChunkBytes  = 16 << 10
)

// checkRecord validates a record. It returns the record's chunks, or nil if its text is to be parsed.
func (s documents) checkRecord(r *v1.Record) (*v1.ChunkList, error) {
	if !isOrdinary(r) {
		if err := s.Validate(r); err != nil {
			return nil, err
		}
	}
	switch hasVector := len(r.GetVector()) > 0; {
	case r.GetChunks() != nil && (r.GetText() != "" || hasVector):
		return nil, rpc.Invalid(apierror.ReasonRequestInvalid, "chunks",
			"A record with chunks cannot also have a text or a vector.")
	case r.GetChunks() != nil:
		return r.GetChunks(), nil
	case strings.TrimSpace(r.GetText()) == "":
		return nil, rpc.Invalid(apierror.ReasonRequestInvalid, "text", "The record has no text and no fields.")
	case !hasVector:
		return nil, nil
	case len(r.GetText()) > maxChunkBytes:
		return nil, rpc.Invalid(apierror.ReasonRequestInvalid, "text",
			"A text with a vector is one chunk of at most %d bytes, but this one has %d.",
			maxChunkBytes, len(r.GetText()))
	}

	chunk := &v1.SourceChunk{Text: r.GetText(), Vector: r.GetVector()}
	return &v1.ChunkList{Chunks: []*v1.SourceChunk{chunk}}, kb.CheckVector("vector", r.GetVector())
}

// isOrdinary reports whether a record is valid and in canonical form for certain. It spares most records the
// validation by reflection. The knowledge base checks access rules and the dimensions of vectors.
func isOrdinary(r *v1.Record) bool {
	if r.GetChunks() != nil || len(r.GetText())+len(r.GetFieldsJson()) > maxChunkBytes ||
		len(r.GetDisplayName()) > safeValueBytes ||
		len(r.GetMediaType()) > safeKeyBytes ||
		len(r.GetMetadata())+len(r.GetTypedMetadata()) > kb.MaxMetadata ||
		!kb.ValidDocumentID(r.GetDocumentId()) {
		return false
	}
	for key, text := range r.GetMetadata() {
		if !isOrdinaryKey(key) || len(text) > safeValueBytes {
			return false
		}
	}
	for key, v := range r.GetTypedMetadata() {
		if !isOrdinaryKey(key) || v.GetValue() == nil || v.GetList() != nil || v.GetDecimal() != "" ||
			v.GetPercentScale() != "" ||
			len(v.GetText()) > safeValueBytes ||
			math.IsNaN(v.GetNumber()) ||
			math.IsInf(v.GetNumber(), 0) {
			return false
		}
	}
	return true
}

func isOrdinaryKey(key string) bool {
	return key != "" && len(key) <= safeKeyBytes && !strings.ContainsFunc(key, unicode.IsControl)
}
