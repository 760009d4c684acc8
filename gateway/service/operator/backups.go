package operator

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Backups backs up the store, and restores parts of a backup into it.
type Backups interface {
	// Backup writes a backup of the whole store.
	Backup(ctx context.Context, to io.Writer) error
	// Restore restores what spec names. h is the operator's header for the target tenant.
	Restore(ctx context.Context, h *nodev1.Header, spec *v1.RestoreBackupSpec, from io.Reader) (*v1.RestoreBackupResponse, error)
}

// backups serves granary.v1.BackupService to operators.
type backups struct{ operations }

func (s backups) check() error {
	if s.cfg.Backups == nil {
		return kb.Errorf(kb.CodeUnimplemented, kb.ReasonUnknownOperation, "Backups are not enabled on this server.")
	}
	return nil
}

// StreamBackup implements the service.
func (s backups) StreamBackup(ctx context.Context, _ *v1.StreamBackupRequest, stream granaryv1connect.BackupServiceStreamBackupServerStream) error {
	if err := s.check(); err != nil {
		return err
	}
	rpc.ConnectionOf(ctx).Streaming()
	return s.cfg.Backups.Backup(ctx, rpc.Sender(func(data []byte) error {
		return rpc.ConnectionOf(ctx).Send(func() error { return stream.Send(&v1.StreamBackupResponse{Data: data}) })
	}))
}

// RestoreBackup implements the service.
func (s backups) RestoreBackup(ctx context.Context, stream granaryv1connect.BackupServiceRestoreBackupServerStream) (*v1.RestoreBackupResponse, error) {
	rpc.ConnectionOf(ctx).Reading()
	first, err := stream.Receive()
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	spec := first.GetSpec()
	switch {
	case spec == nil:
		return nil, rpc.Invalid(kb.ReasonRequestInvalid, "spec", "The first message of a restore must be a spec, not data.")
	case spec.GetKnowledgeBase() != "" && spec.GetSourceKnowledgeBase() == "":
		return nil, rpc.Invalid(kb.ReasonRequestInvalid, "spec.knowledge_base", "knowledge_base requires source_knowledge_base.")
	}
	h, err := caller.NewOperatorHeader(ctx, cmp.Or(spec.GetTenant(), spec.GetSourceTenant()), "")
	if err = cmp.Or(err, s.check()); err != nil {
		return nil, err
	}
	s.record(ctx, slog.String("restored_tenant", h.GetTenant()), slog.String("knowledge_base", cmp.Or(spec.GetKnowledgeBase(), spec.GetSourceKnowledgeBase())))
	return s.cfg.Backups.Restore(ctx, h, spec, &rpc.Receiver{Ctx: ctx, Next: func() ([]byte, error) {
		msg, err := stream.Receive()
		switch {
		case errors.Is(err, io.EOF):
			rpc.ConnectionOf(ctx).Streaming() // the restore itself may take long
		case msg.GetSpec() != nil:
			err = rpc.Invalid(kb.ReasonRequestInvalid, "spec", "Only the first message of a restore can be a spec.")
		}
		return msg.GetData(), err
	}})
}
