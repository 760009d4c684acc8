package nodekeys

import (
	"context"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/storage/sealed"
)

// guardedKMS puts a circuit breaker before the key service. Without it, every call that needs a missing master
// key would start the helper program during an outage.
type guardedKMS struct {
	sealed.KMS
	breaker *breaker.Breaker
}

// Wrap implements sealed.KMS.
func (k guardedKMS) Wrap(ctx context.Context, plain sealed.Secret, bind []byte) (wrapped []byte, err error) {
	err = k.breaker.Run(ctx, func(ctx context.Context) (err error) {
		wrapped, err = k.KMS.Wrap(ctx, plain, bind)
		return err
	})
	return wrapped, err
}

// Unwrap implements sealed.KMS.
func (k guardedKMS) Unwrap(ctx context.Context, wrapped, bind []byte) (plain sealed.Secret, err error) {
	err = k.breaker.Run(ctx, func(ctx context.Context) (err error) {
		plain, err = k.KMS.Unwrap(ctx, wrapped, bind)
		return err
	})
	return plain, err
}
