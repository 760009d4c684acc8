package embedded

import (
	"context"
	"os"
	"time"
)

const (
	// freePart is the part of the database that may be free pages, which are used again.
	freePagesDivisor = 64
	// restLook is the time between two looks whether the store rests, and restGroups how many
	// transactions it may have made in it.
	idleCheckInterval = 10 * time.Second
	maxIdleGroups     = 20
	// restLog is how long the log of a resting store may be, in bytes.
	maxIdleWALSize = 4 << 20
	// lastShrink is how long a store that closes gives pages back.
	closeShrinkTimeout = 2 * time.Second
)

// shrink gives free pages back to the file system, such as those of a replaced index. On a full
// disk they are the reserve, and stay.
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

// rest gives back the room that a burst of writes took: free pages, and the length of the log.
func (s *Store) compact(ctx context.Context) error {
	if s.Full() {
		return nil
	}
	if err := s.shrink(ctx); err != nil {
		return err
	}
	if s.isWALLarge() {
		return s.writer.folder.truncate(ctx)
	}
	return nil
}

func (s *Store) isWALLarge() bool {
	log, err := os.Stat(s.writer.path + "-wal")
	return err == nil && log.Size() > maxIdleWALSize
}

// shrinkLast is for what grains replaced as they stopped.
func (s *Store) shrinkOnClose() {
	ctx, cancel := context.WithTimeout(context.Background(), closeShrinkTimeout)
	defer cancel()
	if err := s.shrink(ctx); err != nil {
		s.log.Debug("free pages will be reclaimed at the next start", "err", err)
	}
}
