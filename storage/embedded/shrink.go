package embedded

import (
	"context"
	"os"
	"time"
)

const (
	// Up to 1/freePagesDivisor of the database may stay as free pages, for reuse.
	freePagesDivisor = 64
	// The store counts as idle if it ran at most maxIdleGroups transactions in idleCheckInterval.
	idleCheckInterval = 10 * time.Second
	maxIdleGroups     = 20
	// maxIdleWALSize is the size in bytes above which an idle store truncates its WAL.
	maxIdleWALSize = 4 << 20
	// closeShrinkTimeout bounds how long Close spends returning free pages.
	closeShrinkTimeout = 2 * time.Second
)

// shrink returns free pages, such as those of a replaced index, to the file system. On a full disk they serve
// as the reserve, and are kept.
func (s *Store) shrink(ctx context.Context) error {
	for {
		var free, pages int64
		err := s.read.row(ctx, `SELECT freelist_count, page_count FROM pragma_freelist_count, pragma_page_count`,
			nil, &free, &pages)
		if err != nil || free < max(collectRows, pages/freePagesDivisor) {
			return err
		}
		left := free
		err = s.write(ctx, "", stepCost, func(t *txn) error {
			if !s.writer.reserve.held.Load() {
				return nil
			}
			if err := vacuum(t, collectRows); err != nil {
				return err
			}
			_, err := t.row(`SELECT freelist_count FROM pragma_freelist_count`, nil, &left)
			return err
		})
		if err != nil || left == free || !s.writer.reserve.held.Load() {
			return err
		}
	}
}

// compact returns the space that a burst of writes left behind: free pages and a long WAL.
func (s *Store) compact(ctx context.Context) error {
	if s.Full() {
		return nil
	}
	if err := s.shrink(ctx); err != nil {
		return err
	}
	if s.isWALLarge() {
		return s.writer.checkpointer.truncate(ctx)
	}
	return nil
}

func (s *Store) isWALLarge() bool {
	log, err := os.Stat(s.writer.path + "-wal")
	return err == nil && log.Size() > maxIdleWALSize
}

// shrinkOnClose returns the pages of the data that grains replaced as they stopped.
func (s *Store) shrinkOnClose() {
	ctx, cancel := context.WithTimeout(context.Background(), closeShrinkTimeout)
	defer cancel()
	if err := s.shrink(ctx); err != nil {
		s.log.Debug("free pages will be reclaimed at the next start", "err", err)
	}
}
