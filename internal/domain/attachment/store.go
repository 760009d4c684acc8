package attachment

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// The files of a question are one JSON array, in pieces that fit into the TTL store:
//
//	attachments/{key of the question}/{number of the piece}-{its bytes}
//
// So a quota needs only a list of keys, and no counter that an expiry would have to correct.

const (
	keyPrefix  = "attachments/"
	pieceBytes = 768 << 10
)

// Entries is the part of a [storeapi.TTLStore] that attachments need.
type Entries interface {
	PutEntry(ctx context.Context, tenant, key string, value []byte, ttl time.Duration) error
	GetEntry(ctx context.Context, tenant, key string) ([]byte, error)
	ListEntriesByPrefixes(ctx context.Context, tenant string, prefixes []string) ([]string, error)
	ShortenEntries(ctx context.Context, tenant string, ttls map[string]time.Duration) error
}

// Store holds the attachments of one tenant, by the keys of their questions.
type Store struct {
	Entries Entries
	Tenant  string
}

// Put stores the files of a question. After an error, the caller erases them.
func (s Store) Put(ctx context.Context, question string, files []*File, ttl time.Duration) error {
	data, err := json.Marshal(AsKept(files))
	if err != nil {
		return err
	}

	for i, piece := range slices.Collect(slices.Chunk(data, pieceBytes)) {
		key := fmt.Sprintf("%s%s/%03d-%d", keyPrefix, question, i, len(piece))
		if err := s.Entries.PutEntry(ctx, s.Tenant, key, piece, ttl); err != nil {
			return err
		}
	}
	return nil
}

// Pieces has the keys of the entries of one question's files, in order.
type Pieces []string

// Bytes returns their stored size.
func (p Pieces) Bytes() (total int64) {
	for _, key := range p {
		_, size, _ := strings.Cut(path.Base(key), "-")
		bytes, _ := strconv.ParseInt(size, 10, 64) // Put wrote it
		total += bytes
	}
	return total
}

// Find returns the pieces by question, in one query. Each scope is the key of a question, or the first segments of such
// keys, and "" is the whole tenant. Some pieces may have expired.
func (s Store) Find(ctx context.Context, scopes ...string) (map[string]Pieces, error) {
	if len(scopes) == 0 {
		return nil, nil
	}

	prefixes := make([]string, len(scopes))
	for i, scope := range scopes {
		prefixes[i] = path.Join(keyPrefix, scope) + "/"
	}
	keys, err := s.Entries.ListEntriesByPrefixes(ctx, s.Tenant, prefixes)
	slices.Sort(keys)

	found := make(map[string]Pieces)
	for _, key := range slices.Compact(keys) {
		question := path.Dir(strings.TrimPrefix(key, keyPrefix))
		found[question] = append(found[question], key)
	}
	return found, err
}

// Read returns the files of a question. It returns none if they have expired, or are still being written.
func (s Store) Read(ctx context.Context, pieces Pieces) (files []*File, _ error) {
	data := make([]byte, 0, pieces.Bytes())
	for _, key := range pieces {
		piece, err := s.Entries.GetEntry(ctx, s.Tenant, key)
		if errors.Is(err, storeapi.ErrNotFound) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		data = append(data, piece...)
	}

	if isComplete := json.Unmarshal(data, &files) == nil; !isComplete {
		return nil, nil
	}
	return files, nil
}

// Erase erases the files within a scope, as [Store.Find] defines it.
func (s Store) Erase(ctx context.Context, scope string) error {
	found, err := s.Find(ctx, scope)
	if err != nil || len(found) == 0 {
		return err
	}

	ttls := make(map[string]time.Duration)
	for _, pieces := range found {
		for _, key := range pieces {
			ttls[key] = 0
		}
	}
	return s.Entries.ShortenEntries(ctx, s.Tenant, ttls)
}

// Usage is what some stored attachments take.
type Usage struct {
	Questions int
	Bytes     int64
}

// Usage returns the usage within a scope, as [Store.Find] defines it.
func (s Store) Usage(ctx context.Context, scope string) (Usage, error) {
	found, err := s.Find(ctx, scope)

	used := Usage{Questions: len(found)}
	for _, pieces := range found {
		used.Bytes += pieces.Bytes()
	}
	return used, err
}
