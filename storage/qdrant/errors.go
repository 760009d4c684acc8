package qdrant

import (
	"context"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"granary.dev/granary/internal/domain/journal"
)

// failure turns an error of the client into one of the port. ctx is the caller's: one who
// gave up gets its own error.
func failure(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	out := &journal.VectorStoreError{Err: err}
	switch s, _ := status.FromError(err); s.Code() {
	case codes.Unauthenticated, codes.PermissionDenied:
		out.Reason = journal.ReasonVectorsUnauthorized
		out.Message = "The vector store refuses the key. An operator must put qdrant.api_key_file or GRANARY_QDRANT_API_KEY right."
	case codes.DeadlineExceeded, codes.Canceled:
		out.Reason, out.Message = journal.ReasonVectorsTimeout, "The vector store did not answer in time."
	case codes.Unavailable:
		out.Reason = journal.ReasonVectorsUnavailable
		out.Message = "The vector store cannot be reached. An operator must see whether Qdrant runs, and whether qdrant.url leads to its gRPC port."
		if strings.Contains(s.Message(), "tls: ") || strings.Contains(s.Message(), "x509: ") {
			out.Message = "The vector store cannot be reached by TLS. An operator must see whether qdrant.url and qdrant.ca_file are right."
		}
	default:
		out.Reason = journal.ReasonVectorsRejected
		out.Message = "The vector store refuses a request. An operator must see what Qdrant's own log says, and whether qdrant.url leads to its gRPC port."
	}
	return out
}

// missing reports whether a request named a collection that is not there.
func missing(err error) bool { return status.Code(err) == codes.NotFound }
