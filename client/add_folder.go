package client

import (
	"context"
	"fmt"
	"os"
	"sync"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/client/bodylimit"
	"granary.dev/granary/client/sources"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// folderUpload sends the files of one [KB.Add]: the small ones in batches, and then the rest one by one. A file that
// fails in a batch is sent again by itself, which gives it its own error, and also works with an earlier release.
type folderUpload struct {
	kb    *KB
	files []*fileUpload

	mu     sync.Mutex
	added  []*granaryv1.Document
	failed []error
}

type fileUpload struct {
	path   string
	spec   *granaryv1.DocumentSpec
	isDone bool
}

func (u *folderUpload) run(ctx context.Context) {
	sizes := make([]int64, len(u.files))
	for i, file := range u.files {
		// A batch cannot honor the idempotency key of one file.
		if info, err := os.Stat(file.path); err != nil || file.spec.GetRequestId() != "" {
			sizes[i] = sources.NotBatched
		} else {
			sizes[i] = info.Size()
		}
	}
	inParallel(ctx, sources.Batches(sizes), func(batch []int) { u.sendBatch(ctx, batch) })

	inParallel(ctx, u.files, func(file *fileUpload) {
		if !file.isDone {
			d, err := u.sendAlone(ctx, file)
			u.finish(file, d, err)
		}
	})
	if len(u.added) < len(u.files) && ctx.Err() != nil {
		u.failed = append(u.failed, ctx.Err())
	}
}

// inParallel calls do for each item, atOnce at a time, until ctx ends.
func inParallel[T any](ctx context.Context, items []T, do func(T)) {
	var work sync.WaitGroup
	slots := make(chan struct{}, atOnce)
	for i := 0; i < len(items) && ctx.Err() == nil; i++ {
		slots <- struct{}{}
		work.Go(func() {
			defer func() { <-slots }()
			do(items[i])
		})
	}
	work.Wait()
}

func (u *folderUpload) sendBatch(ctx context.Context, batch []int) {
	request := &granaryv1.BatchUploadDocumentsRequest{Parent: u.kb.ID}
	var sent []*fileUpload
	for _, i := range batch {
		if data, err := os.ReadFile(u.files[i].path); err == nil {
			request.Uploads = append(request.Uploads, &granaryv1.DocumentUpload{Spec: u.files[i].spec, Data: data})
			sent = append(sent, u.files[i])
		}
	}

	response, err := Call(ctx, u.kb.client.docs.BatchUploadDocuments, request)
	if bodylimit.Exceeded(err) && len(batch) > 1 {
		u.sendBatch(ctx, batch[:len(batch)/2])
		u.sendBatch(ctx, batch[len(batch)/2:])
		return
	}

	results := response.GetResults()
	for i, file := range sent {
		switch code := connect.CodeOf(err); {
		case i < len(results) && results[i].GetDocument() != nil:
			u.finish(file, results[i].GetDocument(), nil)
		case code == connect.CodeUnavailable, code == connect.CodeDeadlineExceeded:
			u.finish(file, nil, err) // it may have been added, so sending it again could create a second version
		}
	}
}

func (u *folderUpload) sendAlone(ctx context.Context, file *fileUpload) (*granaryv1.Document, error) {
	content, err := os.Open(file.path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = content.Close() }()
	return u.kb.send(ctx, file.spec, content)
}

func (u *folderUpload) finish(file *fileUpload, d *granaryv1.Document, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()

	file.isDone = true
	if err != nil {
		u.failed = append(u.failed, fmt.Errorf("%s: %w", file.path, err))
		return
	}
	u.added = append(u.added, d)
}
