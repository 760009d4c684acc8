package qdrant

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	qd "github.com/qdrant/go-client/qdrant"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"granary.dev/granary/internal/domain/storeapi"
)

const (
	// idKey names a collection's random ID in its metadata. Qdrant has a UUID of its own, but does not show it.
	idKey = "granary_id"
	// unmarkedID is the ID of every collection that a release up to 0.8.0 has created. Giving those one later would
	// be a race between nodes, and the collections that replace them differ anyway.
	unmarkedID = "unmarked"

	// idMaxAge is how long searches rely on an ID that was read. It is less than it takes Qdrant to delete a
	// collection, create another with its indexes, and write to that.
	idMaxAge = 250 * time.Millisecond
)

// knownID is the ID that a collection had at some time.
type knownID struct {
	id string
	at time.Time
}

func idOf(info *qd.CollectionInfo) string {
	return cmp.Or(info.GetConfig().GetMetadata()[idKey].GetStringValue(), unmarkedID)
}

func (s *Store) nameOf(c storeapi.VectorCollection) string {
	return s.collectionName(c.Model, c.Space, c.Dims)
}

// CollectionID implements [storeapi.VectorStore].
func (s *Store) CollectionID(ctx context.Context, c storeapi.VectorCollection) (string, error) {
	callCtx, cancel := withWriteTimeout(ctx)
	defer cancel()

	id, err := s.readID(callCtx, s.nameOf(c))
	return id, storeError(ctx, err)
}

// readID asks the server. It returns "" for a missing collection.
func (s *Store) readID(ctx context.Context, name string) (string, error) {
	asked := time.Now()
	response, err := s.collections.Get(ctx, &qd.GetCollectionInfoRequest{CollectionName: name})
	if err != nil && !isNotFound(err) {
		return "", err
	}

	var id string
	if err == nil {
		id = idOf(response.GetResult())
	}

	// The settings of an earlier collection of that name do not apply to this one.
	if previous, ok := s.ids.Swap(name, knownID{id, asked}); ok && previous.(knownID).id != id {
		s.settings.entries.Delete(name)
	}
	return id, nil
}

// hasRecentID reports whether a collection had an ID a moment ago.
func (s *Store) hasRecentID(name, id string) bool {
	last, ok := s.ids.Load(name)
	return ok && last.(knownID).id == id && time.Since(last.(knownID).at) < idMaxAge
}

// VerifyCollections implements [storeapi.VectorStore].
func (s *Store) VerifyCollections(ctx context.Context, sc storeapi.Scope, filled []storeapi.VectorCollection) error {
	for _, c := range filled {
		id, err := s.CollectionID(ctx, c)
		if err != nil {
			return err
		}
		if id != c.ID {
			return s.reportLoss(sc)
		}
	}

	s.losses.forget(sc)
	s.dismissWitnesses(func(w witness) bool {
		hasID := func(c storeapi.VectorCollection) bool { return c.ID == w.id }
		return w.scope == sc && !slices.ContainsFunc(filled, hasID)
	})
	return nil
}

// verifySearched decides whether a search of a filled collection is complete. searchErr is its own error.
func (s *Store) verifySearched(ctx context.Context, search *spaceSearch, wantID string, searchErr error) error {
	// An empty result is what another server gives, so it always needs a fresh ID.
	if searchErr == nil && len(search.near) > 0 && s.hasRecentID(search.collection, wantID) {
		s.witnesses.Store(search.collection, witness{search.scope, wantID})
		return nil
	}
	if searchErr != nil && !isNotFound(searchErr) {
		return storeError(ctx, searchErr)
	}

	// The breaker of writes must not fail a search.
	callCtx, cancel := s.withReadTimeout(withoutBreaker(ctx))
	defer cancel()

	id, err := s.readID(callCtx, search.collection)
	if err != nil {
		return storeError(ctx, err)
	}
	if id != wantID {
		return s.reportLoss(search.scope)
	}

	s.witnesses.Store(search.collection, witness{search.scope, id})
	return storeError(ctx, searchErr)
}

// FilledCollections implements [storeapi.VectorStore].
func (s *Store) FilledCollections(
	ctx context.Context,
	sc storeapi.Scope,
	model string,
) (filled []storeapi.CollectionPoints, err error) {
	names, err := s.listCollections(ctx, s.matchModel(model))
	if err != nil {
		return nil, err
	}
	slices.Sort(names)

	for _, name := range names {
		c := storeapi.CollectionPoints{VectorCollection: storeapi.VectorCollection{Model: model}}
		_, err := fmt.Sscanf(strings.TrimPrefix(name, s.modelPrefix(model)), "%d_%d", &c.Dims, &c.Space)
		if err != nil || s.nameOf(c.VectorCollection) != name {
			continue // such as an operator's copy
		}

		// The ID comes first. If the collection is replaced in between, it is then outdated instead of wrongly trusted.
		if c.ID, err = s.CollectionID(ctx, c.VectorCollection); err != nil {
			return nil, err
		}
		if c.Points, err = s.countScope(ctx, name, sc); err != nil {
			return nil, err
		}
		if c.Points > 0 {
			filled = append(filled, c)
		}
	}
	return filled, nil
}

// doubtNotFound turns the NotFound of a single peer into an outage. Qdrant passes it on from any peer that it asks,
// such as one that has lost its volume, although the cluster has the collection.
func doubtNotFound(
	ctx context.Context,
	method string,
	req, reply any,
	cc *grpc.ClientConn,
	invoke grpc.UnaryInvoker,
	opts ...grpc.CallOption,
) error {
	err := invoke(ctx, method, req, reply, cc, opts...)
	request, ok := req.(interface{ GetCollectionName() string })
	if !ok || !isNotFound(err) {
		return err
	}

	var exists qd.CollectionExistsResponse
	question := &qd.CollectionExistsRequest{CollectionName: request.GetCollectionName()}
	if err := invoke(ctx, qd.Collections_CollectionExists_FullMethodName, question, &exists, cc); err != nil {
		return err
	}
	if exists.GetResult().GetExists() {
		return status.Error(codes.Internal, "a peer lacks the collection: "+status.Convert(err).Message())
	}
	return err
}
