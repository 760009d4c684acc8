package operator

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"
	"time"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Backups backs up the store, and restores parts of a backup into it.
type Backups interface {
	// Backup writes a backup of the whole store, or only its ledger.
	Backup(ctx context.Context, to io.Writer, ledger bool) error
	// Run writes the next scheduled backup now.
	Run(ctx context.Context, full bool) (*v1.RunBackupResponse, error)
	// Replay repeats the erasures and revocations of a newer backup. h is the operator's header, without a tenant.
	Replay(
		ctx context.Context,
		h *nodev1.Header,
		spec *v1.ReplayBackupSpec,
		from io.Reader,
	) (*v1.RestoreBackupResponse, error)
	// Restore restores what spec names. h is the operator's header for the target tenant.
	Restore(
		ctx context.Context,
		h *nodev1.Header,
		spec *v1.RestoreBackupSpec,
		from io.Reader,
	) (*v1.RestoreBackupResponse, error)
}

// backups serves granary.v1.BackupService to operators.
type backups struct{ operations }

func (s backups) check() error {
	if s.cfg.Backups == nil {
		return apierror.Errorf(apierror.CodeUnimplemented, apierror.ReasonUnknownOperation,
			"Backups are not enabled on this server.")
	}
	return nil
}

// StreamBackup implements the service.
func (s backups) StreamBackup(
	ctx context.Context,
	req *v1.StreamBackupRequest,
	stream granaryv1connect.BackupServiceStreamBackupServerStream,
) error {
	if err := s.check(); err != nil {
		return err
	}
	rpc.ConnectionOf(ctx).Streaming()
	return s.cfg.Backups.Backup(ctx, rpc.Sender(func(data []byte) error {
		return rpc.ConnectionOf(ctx).Send(func() error { return stream.Send(&v1.StreamBackupResponse{Data: data}) })
	}), req.GetLedger())
}

// RunBackup implements the service.
func (s backups) RunBackup(
	ctx context.Context,
	req *v1.RunBackupRequest,
	stream granaryv1connect.BackupServiceRunBackupServerStream,
) error {
	if err := s.check(); err != nil {
		return err
	}
	s.record(ctx, slog.Bool("full", req.GetFull()))
	return streamProgress(ctx, stream.Send, func(ctx context.Context, report func(*v1.RunBackupResponse)) error {
		ended := make(chan struct{})
		var keepAlive sync.WaitGroup
		keepAlive.Go(func() { // proxies close a silent stream
			for {
				select {
				case <-ended:
					return
				case <-time.After(progressInterval):
					report(&v1.RunBackupResponse{})
				}
			}
		})
		result, err := s.cfg.Backups.Run(ctx, req.GetFull())
		close(ended)
		keepAlive.Wait()
		if err == nil {
			report(result)
		}
		return err
	})
}

// RestoreBackup implements the service.
func (s backups) RestoreBackup(
	ctx context.Context,
	stream granaryv1connect.BackupServiceRestoreBackupServerStream,
) (*v1.RestoreBackupResponse, error) {
	rpc.ConnectionOf(ctx).Reading()
	first, err := stream.Receive()
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	spec := first.GetSpec()
	switch {
	case spec == nil && first.GetReplay() == nil:
		return nil, rpc.Invalid(apierror.ReasonRequestInvalid, "spec",
			"The first message of a restore must be a spec, not data.")
	case spec.GetKnowledgeBase() != "" && spec.GetSourceKnowledgeBase() == "":
		return nil, rpc.Invalid(apierror.ReasonRequestInvalid, "spec.knowledge_base",
			"knowledge_base requires source_knowledge_base.")
	}
	h, err := caller.NewOperatorHeader(ctx, cmp.Or(spec.GetTenant(), spec.GetSourceTenant()), "")
	if err = cmp.Or(err, s.check()); err != nil {
		return nil, err
	}
	if replay := first.GetReplay(); replay != nil {
		s.record(ctx, slog.Bool("replay", true), slog.Bool("validate_only", replay.GetValidateOnly()))
		return s.cfg.Backups.Replay(ctx, h, replay, receiveBackup(ctx, stream))
	}
	s.record(
		ctx,
		slog.String("restored_tenant", h.GetTenant()),
		slog.String("knowledge_base", cmp.Or(spec.GetKnowledgeBase(), spec.GetSourceKnowledgeBase())),
	)
	return s.cfg.Backups.Restore(ctx, h, spec, receiveBackup(ctx, stream))
}

// receiveBackup reads the messages that follow the spec.
func receiveBackup(ctx context.Context, stream granaryv1connect.BackupServiceRestoreBackupServerStream) io.Reader {
	return &rpc.Receiver{Ctx: ctx, Next: func() ([]byte, error) {
		msg, err := stream.Receive()
		switch {
		case errors.Is(err, io.EOF):
			rpc.ConnectionOf(ctx).Streaming() // the restore itself may take long
		case msg.GetSpec() != nil || msg.GetReplay() != nil:
			err = rpc.Invalid(apierror.ReasonRequestInvalid, "spec",
				"Only the first message of a restore can be a spec.")
		}
		return msg.GetData(), err
	}}
}
