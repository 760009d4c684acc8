package operator

import (
	"context"
	"log/slog"
	"time"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Bucket manages the bucket that stores source files. report is called one call at a time.
type Bucket interface {
	Describe(ctx context.Context) (*v1.GetBucketResponse, error)
	Move(ctx context.Context, toBucket bool, report func(*v1.MoveSourcesResponse)) error
	Sweep(ctx context.Context, immediately bool, report func(*v1.SweepBucketResponse)) error
	Adopt(ctx context.Context) (objects int64, err error)
}

// bucket serves granary.v1.BucketService to operators.
type bucket struct{ operations }

func (s bucket) check() error {
	if s.cfg.Bucket == nil {
		return apierror.Errorf(apierror.CodeUnimplemented, apierror.ReasonUnknownOperation,
			"This server cannot use a bucket.")
	}
	return nil
}

// GetBucket implements the service.
func (s bucket) GetBucket(ctx context.Context, _ *v1.GetBucketRequest) (*v1.GetBucketResponse, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	return s.cfg.Bucket.Describe(ctx)
}

// MoveSources implements the service.
func (s bucket) MoveSources(
	ctx context.Context,
	req *v1.MoveSourcesRequest,
	stream granaryv1connect.BucketServiceMoveSourcesServerStream,
) error {
	if err := s.check(); err != nil {
		return err
	}
	s.record(ctx, slog.String("target", req.GetTarget().String()))
	return streamProgress(ctx, stream.Send, func(ctx context.Context, report func(*v1.MoveSourcesResponse)) error {
		return s.cfg.Bucket.Move(ctx, req.GetTarget() == v1.SourceLocation_SOURCE_LOCATION_BUCKET, report)
	})
}

// SweepBucket implements the service.
func (s bucket) SweepBucket(
	ctx context.Context,
	req *v1.SweepBucketRequest,
	stream granaryv1connect.BucketServiceSweepBucketServerStream,
) error {
	if err := s.check(); err != nil {
		return err
	}
	s.record(ctx, slog.Bool("immediately", req.GetImmediately()))
	return streamProgress(ctx, stream.Send, func(ctx context.Context, report func(*v1.SweepBucketResponse)) error {
		return s.cfg.Bucket.Sweep(ctx, req.GetImmediately(), report)
	})
}

// AdoptBucket implements the service.
func (s bucket) AdoptBucket(ctx context.Context, _ *v1.AdoptBucketRequest) (*v1.AdoptBucketResponse, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	s.record(ctx)
	adopted, err := s.cfg.Bucket.Adopt(ctx)
	if err != nil {
		return nil, err
	}
	return &v1.AdoptBucketResponse{AdoptedCount: adopted}, nil
}

// progressInterval is the shortest time between two messages of streamProgress.
const progressInterval = time.Second

// streamProgress runs work, and sends its latest report at intervals and at the end.
func streamProgress[T any](ctx context.Context, send func(*T) error, work func(context.Context, func(*T)) error) error {
	rpc.ConnectionOf(ctx).Streaming()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	last, sent := new(T), time.Now()
	flush := func() error { return rpc.ConnectionOf(ctx).Send(func() error { return send(last) }) }
	err := work(ctx, func(progress *T) {
		if last = progress; time.Since(sent) < progressInterval {
			return
		}
		if sent = time.Now(); flush() != nil {
			cancel()
		}
	})
	if err != nil {
		return err
	}
	return flush()
}
