package embed

import (
	"context"
	"runtime"
)

// workspaces is a bounded pool. Workspaces are created lazily and then reused.
type workspaces[W any] struct {
	free   chan *W // nil is a slot whose workspace does not exist yet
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

func (w workspaces[W]) acquire(ctx context.Context) (*W, error) {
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

func (w workspaces[W]) release(ws *W) { w.free <- ws }
