package git

import (
	"context"
	"sync"

	"github.com/go-git/go-git/v5/plumbing"

	"granary.dev/granary/internal/connector/internal/httpapi"
)

const (
	maxBatchBlobs = 500
	maxHeldBytes  = 64 << 20 // of the blobs that were downloaded ahead
)

// blobLoader downloads the blobs of a partial clone in batches. Trees do not tell sizes, so a batch that exceeds
// the memory budget is repeated with fewer blobs.
type blobLoader struct {
	download func(ctx context.Context, blobs []plumbing.Hash, budget int64) (objects, error)

	mu        sync.Mutex            // held during a download, so that concurrent fetches share it
	queue     []plumbing.Hash       // in the order of the listing
	expected  map[plumbing.Hash]int // how many files with this content are still to be fetched
	held      objects
	heldBytes int64
	batchSize int
}

func newBlobLoader(download func(context.Context, []plumbing.Hash, int64) (objects, error)) *blobLoader {
	return &blobLoader{download: download, expected: map[plumbing.Hash]int{}, held: objects{}, batchSize: maxBatchBlobs}
}

// expect announces a call of load. All calls of expect come first.
func (l *blobLoader) expect(blob plumbing.Hash) {
	l.expected[blob]++
	if l.expected[blob] == 1 {
		l.queue = append(l.queue, blob)
	}
}

// load returns a blob, and forgets it after the last file that has it.
func (l *blobLoader) load(ctx context.Context, blob plumbing.Hash) ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expected[blob]--
	if _, ok := l.held[blob]; !ok {
		if err := l.downloadBatch(ctx, blob); err != nil {
			return nil, err
		}
	}
	content, ok := l.held[blob]
	if !ok {
		return nil, httpapi.Malformed(nil)
	}
	if l.expected[blob] <= 0 || l.heldBytes > maxHeldBytes {
		delete(l.held, blob)
		l.heldBytes -= int64(len(content))
	}
	return content, nil
}

// downloadBatch downloads a blob and those that are expected next.
func (l *blobLoader) downloadBatch(ctx context.Context, first plumbing.Hash) error {
	for {
		batch, budget := l.nextBatch(first), maxHeldBytes-l.heldBytes
		if len(batch) == 1 {
			budget = maxUnpackedBytes
		}
		objs, err := l.download(ctx, batch, budget)
		if err == nil {
			l.hold(batch, objs)
			return nil
		}
		// A response that failed with a status concerns the server. Any other failure may be due to another blob of the batch.
		if len(batch) == 1 || ctx.Err() != nil || httpapi.StatusOf(err) != 0 {
			return err
		}
		l.batchSize = max(len(batch)/8, 1)
	}
}

func (l *blobLoader) nextBatch(first plumbing.Hash) []plumbing.Hash {
	isPending := func(blob plumbing.Hash) bool {
		_, held := l.held[blob]
		return !held && l.expected[blob] > 0 && blob != first
	}
	for len(l.queue) > 0 && !isPending(l.queue[0]) {
		l.queue = l.queue[1:]
	}
	batch := []plumbing.Hash{first}
	for _, blob := range l.queue {
		if len(batch) >= l.batchSize {
			break
		}
		if isPending(blob) {
			batch = append(batch, blob)
		}
	}
	return batch
}

// hold keeps the blobs of a batch, and lets the next batch grow while there is room.
func (l *blobLoader) hold(batch []plumbing.Hash, objs objects) {
	for _, blob := range batch {
		if content, ok := objs[blob]; ok {
			l.held[blob] = content
			l.heldBytes += int64(len(content))
		}
	}
	if l.heldBytes < maxHeldBytes/4 {
		l.batchSize = min(2*l.batchSize, maxBatchBlobs)
	}
}
