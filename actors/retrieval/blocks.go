package retrieval

import (
	"context"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/search"
)

// maxReopens is how often a request starts again because a shard that it was reading has been replaced. Each takes
// another save or erasure during the few milliseconds of its reads.
const maxReopens = 8

// readBlocks calls read with a reader for the parts of an index that are not in memory. If a block cannot be read, it
// discards the outcome, which may lack anything. It then calls read again if the block has only moved. engine returns
// the index that read has used.
func readBlocks(ctx context.Context, engine func() *search.Index, read func(*search.BlockReader) error) error {
	for reopens := 0; ; reopens++ {
		reader := search.NewBlockReader(ctx)
		err := read(reader)

		switch failure := reader.Err(); {
		case failure == nil:
			return err
		case !search.NeedsReopen(failure), engine().ReopenShards(ctx) != nil:
			return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
				"cannot read the search index from the store; try again").After(time.Second)
		case engine().View().Err() != nil, reopens == maxReopens:
			return grain.TryAgain(IndexRetry, "the index must be reloaded")
		}
	}
}

// readIndex calls read, which uses [source.view], until it has got all the blocks that it needs.
func (q *Query) readIndex(ctx context.Context, read func() error) error {
	s := &q.source
	return readBlocks(ctx, func() *search.Index { return s.engine }, func(r *search.BlockReader) error {
		if isRepeated := s.blocks != nil; isRepeated {
			// An overlay keeps the view that it was built on. The next call gets a new one.
			if s.overlay != nil {
				return grain.TryAgain(IndexRetry, "the stored index has changed")
			}
			q.reading = reading{}
		}

		s.blocks, s.lastView = r, nil
		return read()
	})
}
