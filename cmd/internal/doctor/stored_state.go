package doctor

import (
	"context"
	"errors"
	"sync"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/postgres"
)

const newerSchemaFix = "Run the release that last used this store, or a later one; see docs/upgrades.md."

// A Store inspects a node's store once, for all the checks that compare the configuration with its content.
type Store struct {
	database postgres.Config // without a URL for the embedded store
	dir      string

	once       sync.Once
	inspection postgres.Inspection // of the embedded store, only State is set
	err        error
}

// NewStore returns PostgreSQL or, without a URL, the embedded store in dir.
func NewStore(database postgres.Config, dir string) *Store {
	return &Store{database: database, dir: dir}
}

func (s *Store) inspect(ctx context.Context) (postgres.Inspection, error) {
	s.once.Do(func() {
		if s.database.URL == "" {
			s.inspection.State, s.err = embedded.Inspect(ctx, s.dir)
		} else {
			s.inspection, s.err = postgres.Inspect(ctx, s.database)
		}
	})
	return s.inspection, s.err
}

// State returns the store's content. ok is false if it cannot be read, which the store's own check reports.
func (s *Store) State(ctx context.Context) (state storeapi.StoredState, ok bool) {
	in, err := s.inspect(ctx)
	return in.State, err == nil
}

// DevMasterKey returns the master key that development servers keep in PostgreSQL, if there is one.
func (s *Store) DevMasterKey(ctx context.Context) []byte {
	in, _ := s.inspect(ctx)
	return in.DevMasterKey
}

// EmbeddedStore checks that a server could open the embedded store.
func EmbeddedStore(store *Store) Check {
	return Check{"database", "the embedded store in " + store.dir, func(ctx context.Context, r *Report) {
		switch _, err := store.inspect(ctx); {
		case errors.Is(err, embedded.ErrNewerSchema):
			r.Failed(newerSchemaFix, err)
		case err != nil:
			r.Failed("Restore a backup into an empty data directory; see docs/guides/backup.md.", err)
		}

		if embedded.IsTruncated(store.dir) {
			r.Warnf("Unless the first start was interrupted, restore a backup; see docs/guides/backup.md.",
				"the database in %s has 0 bytes, so the server would start without any data", store.dir)
		}
		if embedded.IsLocked(store.dir) {
			r.Warnf("Unless that is the server of this configuration, stop it or use another data directory.",
				"a running server uses %s", store.dir)
		}
	}}
}
