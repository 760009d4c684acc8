package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/postgres"
)

// RetryInterval is the delay between attempts to reach the database.
const RetryInterval = time.Second

// RetryWhileUnreachable calls do until it succeeds, fails for another reason than an unreachable database, or
// ctx ends.
func RetryWhileUnreachable(ctx context.Context, log *slog.Logger, do func() error) error {
	for logged := false; ; logged = true {
		err := do()
		unreachable := errors.Is(err, storeapi.ErrUnavailable) || errors.Is(err, storeapi.ErrInDoubt)
		if !unreachable || postgres.Rejected(err) || ctx.Err() != nil {
			return err
		}

		if !logged {
			log.Warn("the database is unreachable; retrying", "error", err)
		}
		if ctxtime.Sleep(ctx, RetryInterval) != nil {
			return fmt.Errorf("%w: %w", ctx.Err(), err)
		}
	}
}
