package qdrant

import (
	"context"
	"errors"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"granary.dev/granary/internal/domain/storeapi"
)

// storeError converts a gRPC error to a [storeapi.VectorStoreError]. If the caller's ctx has ended, it returns the
// context's error instead.
func storeError(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	out := &storeapi.VectorStoreError{Err: err}
	if errors.Is(err, errPaused) {
		out.Reason = storeapi.ReasonVectorsUnavailable
		out.Message = "The vector store is not used while the cluster is paused. An operator can run granary cluster resume."
		return out
	}
	switch s, _ := status.FromError(err); s.Code() {
	case codes.Unauthenticated, codes.PermissionDenied:
		out.Reason = storeapi.ReasonVectorsUnauthorized
		out.Message = "The vector store rejected the API key. Check qdrant.api_key_file or GRANARY_QDRANT_API_KEY on the server."
	case codes.DeadlineExceeded, codes.Canceled:
		out.Reason, out.Message = storeapi.ReasonVectorsTimeout, "The vector store timed out."
	case codes.Unavailable:
		out.Reason = storeapi.ReasonVectorsUnavailable
		out.Message = "The vector store is unreachable. Check that Qdrant is running and that qdrant.url points to its gRPC port."
		if strings.Contains(s.Message(), "tls: ") || strings.Contains(s.Message(), "x509: ") {
			out.Message = "The TLS connection to the vector store failed. Check qdrant.url and qdrant.ca_file."
		}
	case codes.Internal:
		out.Reason = storeapi.ReasonVectorsUnavailable
		out.Message = "The vector store failed, as it does while a shard has no active replica. Run granary doctor."
	default:
		out.Reason = storeapi.ReasonVectorsRejected
		out.Message = "The vector store rejected a request. Check Qdrant's logs, the limits of its strict mode, " +
			"and that qdrant.url points to its gRPC port."
	}
	return out
}

// isNotFound reports whether err means that a collection does not exist.
func isNotFound(err error) bool { return status.Code(err) == codes.NotFound }
