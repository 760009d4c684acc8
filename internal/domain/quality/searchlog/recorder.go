package searchlog

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
)

// saveAfter is how long searches gather in memory.
const saveAfter = time.Minute

// Config says where a log is stored.
type Config struct {
	Shelf journal.Shelf
	Scope journal.Scope
	Now   func() time.Time
	// MayWrite is asked before each write, since the shelf has no fence.
	MayWrite func(context.Context) error
	// Due is called when it is time to Save. It must not wait.
	Due func()
}

// Recorder keeps the log of a knowledge base. It is safe for concurrent use.
type Recorder struct {
	cfg  Config
	turn chan struct{} // full while somebody is at the stored value

	mu      sync.Mutex
	pending Log
	timer   *time.Timer // runs while something is pending
	closed  bool
}

// New makes a recorder. It reads nothing until it has to.
func New(cfg Config) *Recorder { return &Recorder{cfg: cfg, turn: make(chan struct{}, 1)} }

func (r *Recorder) key() string { return "searches/" + r.cfg.Scope.UID }

// Searched notes a search.
func (r *Recorder) Searched(query string, took time.Duration, answered bool) {
	now, c := r.cfg.Now(), Count{Searches: 1, Took: took}
	if !answered {
		c.Unanswered = 1
		r.ask(Question{Query: shortened(query), Searches: 1, Last: now})
	}
	r.note(func(l *Log) { l.count(hourOf(now), c) })
}

// Reported notes that somebody says a query found nothing good.
func (r *Recorder) Reported(query string) {
	r.ask(Question{Query: shortened(query), Reports: 1, Last: r.cfg.Now()})
}

func (r *Recorder) ask(q Question) {
	if key := kb.QuestionKey(q.Query); key != "" {
		r.note(func(l *Log) { l.ask(key, q) })
	}
}

func (r *Recorder) note(change func(*Log)) {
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
	return !r.pending.empty() || len(r.turn) > 0
}

// Read gives the log, with what is not saved yet.
func (r *Recorder) Read(ctx context.Context) (l Log, err error) {
	err = r.inTurn(ctx, func() error {
		if l, err = r.load(ctx); err != nil {
			return err
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		l.add(r.pending)
		return nil
	})
	l.thin()
	return l, err
}

// Save stores what has gathered, and forgets the questions named. What cannot be stored is
// pending again.
func (r *Recorder) Save(ctx context.Context, forget ...string) error {
	more, closed := Log{}, false
	err := r.inTurn(ctx, func() error {
		if more, closed = r.takePending(); closed || more.empty() && len(forget) == 0 {
			return nil
		}
		return r.store(ctx, more, forget)
	})
	if err != nil {
		since, _ := r.takePending() // with its timer, which may have run out
		r.note(func(l *Log) { l.add(more); l.add(since) })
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

// Erase closes the recorder and removes the log, after a write that is under way.
func (r *Recorder) Erase(ctx context.Context) error {
	r.Close()
	return r.inTurn(ctx, func() error { return r.cfg.Shelf.DropShelf(ctx, r.cfg.Scope.Tenant, r.key()) })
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

func (r *Recorder) inTurn(ctx context.Context, f func() error) error {
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
		return f()
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (r *Recorder) load(ctx context.Context) (l Log, err error) {
	data, err := r.cfg.Shelf.GetShelf(ctx, r.cfg.Scope.Tenant, r.key())
	if errors.Is(err, journal.ErrNotFound) || errors.Is(err, journal.ErrCorrupt) {
		return Log{}, nil // counting begins anew
	}
	if err != nil {
		return Log{}, err
	}
	err = json.Unmarshal(data, &l)
	l.expire(r.cfg.Now())
	return l, err
}

func (r *Recorder) store(ctx context.Context, more Log, forget []string) error {
	if err := r.cfg.MayWrite(ctx); err != nil {
		return err
	}
	l, err := r.load(ctx)
	if err != nil {
		return err
	}
	l.add(more)
	l.thin()
	for _, query := range forget {
		delete(l.Questions, kb.QuestionKey(shortened(query)))
	}
	var data bytes.Buffer
	encoder := json.NewEncoder(&data)
	encoder.SetEscapeHTML(false) // or queries full of markup would not fit on the shelf
	if err := encoder.Encode(l); err != nil {
		return err
	}
	return r.cfg.Shelf.PutShelf(ctx, r.cfg.Scope.Tenant, r.key(), data.Bytes(), kept)
}
