package sandbox

import (
	"crypto/sha256"
	"slices"
	"sync"
	"time"

	"granary.dev/granary/internal/pipeline/parse"
)

// Bounds on the recognized text that a pool keeps in memory for retries.
const (
	maxResumeBytes = 64 << 20
	maxResumeAge   = time.Hour
)

// transcripts are the recognized pictures of one source, by their hash.
type transcripts struct {
	pages map[[sha256.Size]byte][]parse.Recognized
	bytes int
}

func (t *transcripts) add(key [sha256.Size]byte, pages []parse.Recognized) {
	const overhead = 64 // of a page or word
	size := 0
	for _, p := range pages {
		size += 2*len(p.Text) + overhead*(1+len(p.Words))
	}
	if t.bytes+size > maxResumeBytes {
		return
	}
	if t.pages == nil {
		t.pages = map[[sha256.Size]byte][]parse.Recognized{}
	}
	t.pages[key], t.bytes = pages, t.bytes+size
}

// sourceKey identifies a source well enough: a transcript is only used for an identical picture.
type sourceKey struct {
	tenant, name string
	size         int64
	suspended    *scan // instead of the others, for a job that has not ended
}

type interruption struct {
	source sourceKey
	done   transcripts
	expiry *time.Timer
}

// resumable keeps what OCR had done for sources when it failed or was suspended, so that they skip it next time.
type resumable struct {
	mu   sync.Mutex
	kept []*interruption // oldest first
}

func (r *resumable) keep(source sourceKey, done transcripts) {
	if done.bytes == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	total := done.bytes
	for _, k := range r.kept {
		total += k.done.bytes
	}
	for total > maxResumeBytes {
		total -= r.remove(0).bytes
	}
	r.kept = append(r.kept, &interruption{source, done, time.AfterFunc(maxResumeAge, func() { r.take(source) })})
}

// take removes and returns what is kept for a source.
func (r *resumable) take(source sourceKey) transcripts {
	r.mu.Lock()
	defer r.mu.Unlock()
	if i := slices.IndexFunc(r.kept, func(k *interruption) bool { return k.source == source }); i >= 0 {
		return r.remove(i)
	}
	return transcripts{}
}

func (r *resumable) remove(i int) transcripts {
	k := r.kept[i]
	k.expiry.Stop()
	r.kept = slices.Delete(r.kept, i, i+1)
	return k.done
}

func (r *resumable) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.kept) > 0 {
		r.remove(0)
	}
}
