package embed

import "context"

type turnKey struct{}

// WithYield makes an in-process embedder call turn between batches, so that other work can go
// first. An error from turn stops the embedding.
func WithYield(ctx context.Context, turn func(context.Context) error) context.Context {
	return context.WithValue(ctx, turnKey{}, turn)
}

func yield(ctx context.Context) error {
	if turn, ok := ctx.Value(turnKey{}).(func(context.Context) error); ok {
		return turn(ctx)
	}
	return nil
}
