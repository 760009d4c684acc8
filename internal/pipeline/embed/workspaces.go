package embed

import (
	"context"
	"runtime"
)

// workspaces hands out a bounded number of workspaces. They are made when first
// needed and then kept.
type workspaces[W any] struct {
	free   chan *W // nil stands for one not made yet
	create func() *W
}

func newWorkspaces[W any](parallel int, create func() *W) workspaces[W] {
	if parallel < 1 {
		parallel = runtime.GOMAXPROCS(0)
	}
	w := workspaces[W]{free: make(chan *W, parallel), create: create}
	for range parallel {
		w.free <- nil
	}
	return w
}

func (w workspaces[W]) take(ctx context.Context) (*W, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	select {
	case ws := <-w.free:
		if ws == nil {
			ws = w.create()
		}
		return ws, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (w workspaces[W]) give(ws *W) { w.free <- ws }
