package service

import (
	"log/slog"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/tracing"
)

// Backend is what the handlers of all services share. The gateway's Config documents each field.
type Backend struct {
	Auth      *caller.Authenticator
	Grains    rpc.Grains
	Blobs     Blobs
	FileStore Files
	UploadKey caller.Secret
	MaxUpload int64
	Allows    func(kb.Feature) bool
	Full      func() bool
	Gate      *fair.Gate
	Tracer    *tracing.Tracer
	Log       *slog.Logger
	// Validate checks a message as if it were a request.
	Validate func(proto.Message) error
}
