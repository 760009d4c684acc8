package auth

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"granary.dev/granary/internal/domain/apierror"
)

// Refresh times of a key set. A set is refreshed in the background while it is in use, and never while it is idle.
const (
	// refreshAfter is the age at which a set in use is refreshed, and so how long a revoked key may stay valid.
	refreshAfter = 5 * time.Minute
	// refetchAfter is the minimum interval between fetches. An unknown kid triggers a fetch, so forged tokens can bring
	// the next one forward, but cannot delay it or cause more than one per interval.
	refetchAfter = 5 * time.Second
	// staleAfter is the age at which a set that cannot be refreshed is no longer used.
	staleAfter = 24 * time.Hour
	// fetchTime bounds one fetch.
	fetchTime = 5 * time.Second
	// maxWaiters bounds the calls that wait for one fetch. Further ones fail immediately, and may retry.
	maxWaiters = 256
)

var errNoKey = errors.New("auth: no key in the issuer's JWKS matches the token")

// keySet holds one issuer's keys, fetched on demand. It is safe for concurrent use.
type keySet struct {
	name  string // of the issuer, for the log
	read  func(context.Context) ([]byte, error)
	parse func(text []byte) (keys []publicKey, skipped []error, err error)
	now   func() time.Time
	log   *slog.Logger
	base  context.Context // of reads
	reads sync.WaitGroup

	mu         sync.Mutex
	keys       []publicKey
	generation uint64    // increases when the keys change
	fresh      time.Time // when the read of keys began
	tried      time.Time // when the last fetch began
	failed     bool      // the last fetch failed
	reading    chan struct{}
	waiting    int
	closed     bool
}

// candidates returns the keys that may have signed a token: by its kid or, without one, the only key that fits its
// algorithm. Errors are errNoKey, a context's, or of code UNAVAILABLE if the keys cannot be fetched.
func (s *keySet) candidates(ctx context.Context, alg, kid string) ([]publicKey, uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	if found := s.find(alg, kid, now); len(found) > 0 {
		if !s.outdated(now) {
			return found, s.generation, nil
		}
		// After an idle period the first calls wait, so that a key revoked meanwhile is not used again. During an
		// outage none waits.
		if reading := s.start(now); reading == nil || s.failed || now.Sub(s.fresh) < 2*refreshAfter ||
			s.waiting >= maxWaiters {
			return found, s.generation, nil
		} else if err := s.wait(
			ctx,
			reading,
		); err != nil {
			return nil, 0, err
		}
		return s.result(alg, kid)
	}
	if reading := s.start(now); reading == nil || s.waiting >= maxWaiters {
		return nil, 0, s.missing(now)
	} else if err := s.wait(ctx, reading); err != nil {
		return nil, 0, err
	}
	return s.result(alg, kid)
}

func (s *keySet) result(alg, kid string) ([]publicKey, uint64, error) {
	now := s.now()
	found := s.find(alg, kid, now)
	if len(found) == 0 {
		return nil, 0, s.missing(now)
	}
	return found, s.generation, nil
}

func (s *keySet) outdated(now time.Time) bool { return now.Sub(s.fresh) >= refreshAfter }

// wait waits for a fetch, without the lock.
func (s *keySet) wait(ctx context.Context, reading <-chan struct{}) error {
	s.waiting++
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		s.waiting--
	}()
	select {
	case <-reading:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *keySet) find(alg, kid string, now time.Time) []publicKey {
	if now.Sub(s.fresh) >= staleAfter {
		return nil
	}
	var found []publicKey
	for _, k := range s.keys {
		if k.fits(alg) && (kid == "" || kid == k.kid) {
			found = append(found, k)
		}
	}
	if kid == "" && len(found) > 1 {
		return nil
	}
	return found
}

// missing distinguishes an unknown key from unavailable keys.
func (s *keySet) missing(now time.Time) error {
	if s.failed || len(s.keys) == 0 || now.Sub(s.fresh) >= staleAfter {
		return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
			"The token issuer's signing keys (JWKS) are unavailable. Retry later.").After(refetchAfter)
	}
	return errNoKey
}

// current returns the generation of the keys, and whether they are still usable.
func (s *keySet) current() (uint64, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	if s.outdated(now) {
		s.start(now)
	}
	return s.generation, now.Sub(s.fresh) < staleAfter
}

// start fetches the keys in the background. It joins a fetch in progress, and returns nil if one ended recently.
func (s *keySet) start(now time.Time) <-chan struct{} {
	if s.reading != nil {
		return s.reading
	}
	if !s.tried.IsZero() && now.Sub(s.tried) < refetchAfter || s.closed {
		return nil
	}
	done := make(chan struct{})
	s.tried, s.reading = now, done
	s.reads.Go(func() {
		ctx, cancel := context.WithTimeout(s.base, fetchTime)
		defer cancel()
		text, err := s.read(ctx)
		s.install(text, err, now)
		close(done)
	})
	return done
}

// close waits for the fetch in progress, after base has ended, and prevents further ones.
func (s *keySet) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.reads.Wait()
}

// install applies the result of a fetch. An invalid result changes nothing.
func (s *keySet) install(text []byte, err error, at time.Time) {
	var keys []publicKey
	var skipped []error
	if err == nil {
		keys, skipped, err = s.parse(text)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reading, s.failed = nil, err != nil
	if err != nil {
		s.log.Warn("failed to load the issuer's JWKS", slog.String("issuer", s.name),
			slog.Int("keys", len(s.keys)), slog.Time("since", s.fresh), slog.Any("error", err))
		return
	}
	s.fresh = at
	if sameKeys(s.keys, keys) {
		return
	}
	s.keys = keys
	s.generation++
	s.log.Info("loaded the issuer's JWKS", slog.String("issuer", s.name), slog.Int("keys", len(keys)))
	for _, why := range skipped {
		s.log.Warn("ignoring an unusable key in the issuer's JWKS",
			slog.String("issuer", s.name), slog.Any("error", why))
	}
}

func sameKeys(a, b []publicKey) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range a {
		if a[i].text != b[i].text {
			return false
		}
	}
	return true
}
