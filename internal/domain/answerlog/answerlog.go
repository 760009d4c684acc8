// Package answerlog keeps answers for review: those of the answer log, and those that feedback refers to. Each is one
// text in an [answertext.Store], so it is encrypted, expires, and is erased with any of its sources. Its key is
//
//	review/{knowledge base}/{kind}/{id}/{tag}/{user}
//
// Keys are not encrypted, so they have the knowledge base and the user as hashes.
//
// Invariants:
//   - The key and the expiry of an anonymous entry have only its day. The audit log has the time of each call with
//     its caller, so a finer time would name the user.
//   - Nothing links feedback, which has an author, to an entry of the log.
//
// Authority: none over access. The caller decides what is logged, and who may read it.
package answerlog

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/answertext"
	"granary.dev/granary/internal/domain/quality/searchlog"
)

const (
	// MaxEntries is how many entries of one kind [Store.Trim] leaves to a knowledge base.
	MaxEntries = 5000
	// MaxBytes bounds a record.
	MaxBytes = 96 << 10

	keyPrefix  = "review/"
	noUser     = "-"
	timeDigits = 16 // at the start of an id: Unix microseconds, in hexadecimal
	batchSize  = 500
)

// Entries is the part of a [storeapi.TTLStore] that the log needs.
type Entries interface {
	answertext.Entries
	ListEntries(ctx context.Context, tenant, prefix string) ([]string, error)
	ShortenEntries(ctx context.Context, tenant string, ttls map[string]time.Duration) error
}

// Store holds the entries of one tenant.
type Store struct {
	Entries Entries
	Tenant  string
}

// Kind says why an answer is kept.
type Kind string

// The tag of a logged answer is its [QuestionTag], and that of an attached one is the id of its feedback.
const (
	Logged   Kind = "log"
	Attached Kind = "feedback"
)

// QuestionTag narrows the search for a question. It is too short to confirm a guess of the question.
func QuestionTag(question string) string {
	return fmt.Sprintf("%.1x", sha256.Sum256([]byte(searchlog.Key(question))))
}

// Key identifies an entry.
type Key string

// NewKey returns the key for a new entry. user is the target of the user's erasure receipt (kb.UserTarget), or "" for
// an anonymous entry.
func NewKey(knowledgeBase string, kind Kind, tag, user string, at time.Time) Key {
	if user == "" {
		user, at = noUser, at.Truncate(24*time.Hour)
	}
	id := fmt.Sprintf("%0*x-%s", timeDigits, at.UnixMicro(), rand.Text())
	return Key(prefixOf(knowledgeBase, kind) + path.Join(id, tag, path.Base(user)))
}

func prefixOf(knowledgeBase string, kind Kind) string {
	return fmt.Sprintf("%s%.8x/%s/", keyPrefix, sha256.Sum256([]byte(knowledgeBase)), kind)
}

func (k Key) segment(n int) string { return strings.Split(string(k), "/")[n] }

// Kind returns why the entry is kept.
func (k Key) Kind() Kind { return Kind(k.segment(2)) }

// ID is unique, and sorts by [Key.Time].
func (k Key) ID() string { return k.segment(3) }

// Tag returns the tag, see [Kind].
func (k Key) Tag() string { return k.segment(4) }

// IsNamed reports whether the entry belongs to a user.
func (k Key) IsNamed() bool { return k.segment(5) != noUser }

// Time returns when the entry was made, or the start of that day if it is anonymous.
func (k Key) Time() time.Time {
	micros, _ := strconv.ParseInt(k.ID()[:timeDigits], 16, 64) // NewKey wrote it
	return time.UnixMicro(micros)
}

func (s Store) texts() answertext.Store {
	return answertext.Store{Entries: s.Entries, Tenant: s.Tenant}
}

// Put stores a record. Of one that is too large, it keeps the question and the sources. One of those may have been
// erased meanwhile, so the caller checks them afterwards.
func (s Store) Put(ctx context.Context, key Key, r Record, retention time.Duration) error {
	data, err := json.Marshal(r)
	if len(data) > MaxBytes {
		r.Answer, r.Passages = nil, nil
		data, err = json.Marshal(r)
	}

	ttl := time.Until(key.Time().Add(retention))
	if err != nil || ttl <= 0 {
		return err
	}
	return s.texts().Put(ctx, string(key), string(data), r.citations(), ttl)
}

// Get returns a record, or nil if it has expired or was erased.
func (s Store) Get(ctx context.Context, key Key) (r *Record, err error) {
	data, err := s.texts().Get(ctx, string(key))
	if data != "" {
		err = json.Unmarshal([]byte(data), &r)
	}
	return r, err
}

// List returns the keys of a knowledge base, newest first. Some of them may have expired.
func (s Store) List(ctx context.Context, knowledgeBase string, kind Kind) ([]Key, error) {
	return s.list(ctx, prefixOf(knowledgeBase, kind))
}

// ListAll returns the keys of all knowledge bases.
func (s Store) ListAll(ctx context.Context) ([]Key, error) { return s.list(ctx, keyPrefix) }

// ListOfUser returns the keys of a user, see [NewKey], in all knowledge bases.
func (s Store) ListOfUser(ctx context.Context, user string) ([]Key, error) {
	keys, err := s.ListAll(ctx)
	return slices.DeleteFunc(keys, func(k Key) bool { return k.segment(5) != path.Base(user) }), err
}

func (s Store) list(ctx context.Context, prefix string) ([]Key, error) {
	entries, err := s.Entries.ListEntries(ctx, s.Tenant, answertext.EntryKey(prefix))

	keys := make([]Key, len(entries))
	for i, entry := range entries {
		keys[i] = Key(strings.TrimPrefix(entry, answertext.EntryKey("")))
	}
	slices.Sort(keys)
	slices.Reverse(keys)
	return keys, err
}

// Trim erases the oldest entries of a knowledge base beyond [MaxEntries].
func (s Store) Trim(ctx context.Context, knowledgeBase string, kind Kind) error {
	keys, err := s.List(ctx, knowledgeBase, kind)
	if err != nil || len(keys) <= MaxEntries {
		return err
	}
	return s.Erase(ctx, keys[MaxEntries:]...)
}

// EraseUser erases the entries of a user, and counts the logged ones: the others are part of their feedback. Repeat
// it after an error.
func (s Store) EraseUser(ctx context.Context, user string) (int, error) {
	keys, err := s.ListOfUser(ctx, user)
	if err != nil {
		return 0, err
	}

	err = s.Erase(ctx, keys...)
	return len(slices.DeleteFunc(keys, func(k Key) bool { return k.Kind() != Logged })), err
}

// Erase erases entries with their citations, which would otherwise pile up until they expire.
func (s Store) Erase(ctx context.Context, keys ...Key) error {
	ttls := make(map[string]time.Duration)
	for i, key := range keys {
		r, err := s.Get(ctx, key)
		if err != nil {
			return err
		}

		ttls[answertext.EntryKey(string(key))] = 0
		if r != nil {
			for _, citation := range answertext.CitationKeys(string(key), r.citations()) {
				ttls[citation] = 0
			}
		}

		if len(ttls) >= batchSize || i == len(keys)-1 {
			if err := s.Entries.ShortenEntries(ctx, s.Tenant, ttls); err != nil {
				return err
			}
			clear(ttls)
		}
	}
	return nil
}

// Restrict erases the tenant's entries that a policy rejects, and shortens the life of the others to its retention.
// Repeat it after an error.
func (s Store) Restrict(ctx context.Context, p Policy) error {
	keys, err := s.ListAll(ctx)
	if err != nil {
		return err
	}
	if err := s.Erase(ctx, slices.DeleteFunc(slices.Clone(keys), p.Keeps)...); err != nil {
		return err
	}

	for batch := range slices.Chunk(keys, batchSize) {
		ttls := make(map[string]time.Duration, len(batch))
		for _, key := range batch {
			ttls[answertext.EntryKey(string(key))] = time.Until(key.Time().Add(p.Retention()))
		}
		if err := s.Entries.ShortenEntries(ctx, s.Tenant, ttls); err != nil {
			return err
		}
	}
	return nil
}
