package searchlog

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"time"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// saveAfter is how long counts are buffered in memory.
const saveAfter = time.Minute

// Config says where a log is stored.
type Config struct {
	TTLStore storeapi.TTLStore
	Scope    storeapi.Scope
	Now      func() time.Time
	// MayWrite is called before each write, because the store is not fenced.
	MayWrite func(context.Context) error
	// Due is called when it is time to call Save. It must not block.
	Due func()
}

// Recorder keeps the log of a knowledge base. It is safe for concurrent use.
type Recorder struct {
	cfg      Config
	storeSem chan struct{} // semaphore for the stored value

	mu      sync.Mutex
	pending Log
	timer   *time.Timer // runs while something is pending
	closed  bool
}

// New makes a recorder. It reads nothing until it has to.
func New(cfg Config) *Recorder { return &Recorder{cfg: cfg, storeSem: make(chan struct{}, 1)} }

func (r *Recorder) key() string { return "searches/" + r.cfg.Scope.UID }

// Searched records a search. member is the subject of the member who made it, or "" for an application or a visitor.
func (r *Recorder) Searched(member, query string, took time.Duration, answered bool) {
	q := Question{Query: truncateQuery(query), Searches: 1, Last: r.cfg.Now()}

	r.update(func(l *Log) {
		l.count(hourOf(q.Last), Count{Searches: 1, Took: took})
		l.countQuery(member, q)
		if !answered {
			l.Questions = l.Questions.with(kb.QuestionKey(q.Query), q)
			l.countUnanswered(member, q.Last)
		}
	})
}

// RecordShared records the query of a search in several knowledge bases, which [Recorder.Searched] has counted without
// it. answered means that this knowledge base contributed. Otherwise none did.
func (r *Recorder) RecordShared(member, query string, answered bool) {
	if answered {
		r.RecordAsked(Asked{Member: member, Question: query})
	} else {
		r.RecordAsked(Asked{Member: member, Unanswered: query, Shared: true})
	}
}

// Asked is a question whose answer has ended. [Recorder.Searched] has counted its search without a query.
type Asked struct {
	Question   string // as it was typed
	Unanswered string // the standalone question, if it got no answer
	Shared     bool   // see [Log.Shared]
	Member     string // see [Recorder.Searched]

	PartlyAnswered string // the standalone question, if its answer left a part open
	OpenPart       string // in words of that question
}

// RecordAsked records a question by its outcome.
func (r *Recorder) RecordAsked(a Asked) {
	now := r.cfg.Now()

	gap := Question{Query: truncateQuery(a.Unanswered), Searches: 1, Last: now}
	if a.PartlyAnswered != "" {
		part := strings.Clone(clip.Bytes(truncateQuery(a.OpenPart), maxPartBytes))
		gap = Question{Query: truncateQuery(a.PartlyAnswered), Partial: 1, OpenPart: part, Last: now}
	}
	if a.Shared && a.Member != "" {
		gap.ByMembers = 1
	}

	r.update(func(l *Log) {
		if a.Shared {
			l.Shared = l.Shared.with(kb.QuestionKey(gap.Query), gap)
		} else {
			l.countQuery(a.Member, Question{Query: truncateQuery(a.Question), Searches: 1, Last: now})
			l.Questions = l.Questions.with(kb.QuestionKey(gap.Query), gap)
		}
		if a.Unanswered != "" {
			l.countUnanswered(a.Member, now)
		}
	})
}

// RecordNoResult records feedback that a query had no good result.
func (r *Recorder) RecordNoResult(query string) {
	q := Question{Query: truncateQuery(query), Reports: 1, Last: r.cfg.Now()}
	r.update(func(l *Log) { l.Questions = l.Questions.with(kb.QuestionKey(q.Query), q) })
}

func (r *Recorder) update(change func(*Log)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return
	}
	change(&r.pending)
	if r.timer == nil {
		r.timer = time.AfterFunc(saveAfter, r.cfg.Due)
	}
}

// Unsaved reports whether Save has something to write, or to wait for.
func (r *Recorder) Unsaved() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.pending.empty() || len(r.storeSem) > 0
}

// Read returns the log, with what is not saved yet.
func (r *Recorder) Read(ctx context.Context) (l Log, err error) {
	err = r.withStoreLock(ctx, func() error {
		if l, err = r.load(ctx); err != nil {
			return err
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		l.add(r.pending)
		return nil
	})
	l.prune()
	l.dateByDay()
	return l, err
}

// Save stores the pending counts and removes the given questions. On failure, the counts become
// pending again.
func (r *Recorder) Save(ctx context.Context, forget ...string) error {
	if len(forget) == 0 {
		return r.save(ctx, nil)
	}
	return r.save(ctx, func(l *Log) {
		for _, query := range forget {
			key := Key(query)
			delete(l.Questions, key)
			delete(l.Queries, key)
			delete(l.Shared, key)
			delete(l.Candidates, candidateKey(key))
		}
	})
}

// Review stores the review of an unanswered question, with shared also in [Log.Shared].
func (r *Recorder) Review(ctx context.Context, query string, review kb.Review, shared bool) error {
	return r.save(ctx, func(l *Log) {
		l.Questions.review(Key(query), review)
		if shared {
			l.Shared.review(Key(query), review)
		}
	})
}

// save stores the pending counts, and what edit makes of the whole log. edit may be nil.
func (r *Recorder) save(ctx context.Context, edit func(*Log)) error {
	more, closed := Log{}, false
	err := r.withStoreLock(ctx, func() error {
		if more, closed = r.takePending(); closed || more.empty() && edit == nil {
			return nil
		}
		return r.store(ctx, more, edit)
	})
	if err != nil {
		since, _ := r.takePending() // also resets the timer, which may have fired
		r.update(func(l *Log) { l.add(more); l.add(since) })
	}
	return err
}

// Close drops what is pending. No write begins afterwards.
func (r *Recorder) Close() {
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	r.takePending()
}

// Erase closes the recorder and removes the log, after a write that is in progress.
func (r *Recorder) Erase(ctx context.Context) error {
	r.Close()
	return r.withStoreLock(ctx, func() error { return r.cfg.TTLStore.DeleteEntry(ctx, r.cfg.Scope.Tenant, r.key()) })
}

func (r *Recorder) takePending() (l Log, closed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.timer != nil {
		r.timer.Stop()
	}
	l, r.pending, r.timer = r.pending, Log{}, nil
	return l, r.closed
}

func (r *Recorder) withStoreLock(ctx context.Context, f func() error) error {
	select {
	case r.storeSem <- struct{}{}:
		defer func() { <-r.storeSem }()
		return f()
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (r *Recorder) load(ctx context.Context) (l Log, err error) {
	data, err := r.cfg.TTLStore.GetEntry(ctx, r.cfg.Scope.Tenant, r.key())
	if errors.Is(err, storeapi.ErrNotFound) || errors.Is(err, storeapi.ErrCorrupt) {
		return Log{}, nil // start counting from zero
	}
	if err != nil {
		return Log{}, err
	}
	err = json.Unmarshal(data, &l)
	l.expire(r.cfg.Now())
	return l, err
}

func (r *Recorder) store(ctx context.Context, more Log, edit func(*Log)) error {
	if err := r.cfg.MayWrite(ctx); err != nil {
		return err
	}
	l, err := r.load(ctx)
	if err != nil {
		return err
	}
	l.add(more)
	l.prune()
	if edit != nil {
		edit(&l)
	}
	l.dateByRank()

	var data bytes.Buffer
	encoder := json.NewEncoder(&data)
	encoder.SetEscapeHTML(false) // otherwise queries with markup could exceed the value size limit
	if err := encoder.Encode(l); err != nil {
		return err
	}
	return r.cfg.TTLStore.PutEntry(ctx, r.cfg.Scope.Tenant, r.key(), data.Bytes(), retention)
}
