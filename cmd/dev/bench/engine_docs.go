package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// realDocs is a folder of Markdown files that takes the place of the generated corpus. It keeps no texts in
// memory, because Linux counts this program's memory into the peak of each server that it starts.
type realDocs struct {
	folder  string
	files   []string // shuffled, so that a small knowledge base is a sample of the whole folder
	queries []string // distinct, because results are cached
}

func listRealDocs(folder string) (*realDocs, error) {
	files, err := listMarkdown(folder)
	if err != nil {
		return nil, err
	}

	rand.New(rand.NewPCG(9, 1)).Shuffle(len(files), func(i, j int) {
		files[i], files[j] = files[j], files[i]
	})
	return &realDocs{folder: folder, files: files}, nil
}

// fill adds whole files until the knowledge base has at least that many chunks, and returns their bytes.
func (d *realDocs) fill(ctx context.Context, s *server, chunks int) (int64, error) {
	const round = 32

	if err := s.create(ctx); err != nil {
		return 0, err
	}

	var size atomic.Int64
	added := 0
	for added < len(d.files) {
		k, err := s.state(ctx)
		if err != nil {
			return 0, err
		}
		if k.GetChunkCount() >= int64(chunks) {
			break
		}

		// Wait only for the round before this one, so that the server never runs out of work.
		files := d.files[added:min(added+round, len(d.files))]
		err = inParallel(connections, len(files), func(i int) error {
			text, err := readText(files[i])
			if err != nil {
				return err
			}
			size.Add(int64(len(text)))
			return s.addMarkdown(ctx, added+i, text)
		})
		if err := errors.Join(err, s.awaitReady(ctx, added)); err != nil {
			return 0, err
		}
		added += len(files)
	}
	return size.Load(), s.awaitReady(ctx, added)
}

// pickQueries takes n excerpts from the first documents of the knowledge base. It reads their extracted text, because
// nobody searches for the front matter or the link targets of a file.
func (d *realDocs) pickQueries(ctx context.Context, s *server, documents, n int) error {
	texts := make([]string, min(documents, n))
	for i := range texts {
		var res granaryv1.GetDocumentTextResponse
		req := &granaryv1.GetDocumentTextRequest{Name: s.documentName(i)}
		if err := s.call(ctx, "DocumentService/GetDocumentText", req, &res); err != nil {
			return err
		}
		texts[i] = res.GetText()
	}

	d.queries = excerpts(texts, n)
	if len(d.queries) < n {
		return fmt.Errorf("%s has too little text for that many queries", d.folder)
	}
	return nil
}
