package qdrant

import (
	"context"
	"encoding/binary"
	"slices"

	"github.com/google/uuid"
	qd "github.com/qdrant/go-client/qdrant"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"granary.dev/granary/internal/domain/storeapi"
)

// An upsert has at most writePoints points, and about writeBytes bytes of vectors.
const (
	writePoints = 512
	writeBytes  = 4 << 20
)

// idNamespace is the UUID namespace of point ids.
var idNamespace = uuid.MustParse("6f0c8a2e-4b53-5a0e-9d0e-6f2b8c3a1d74")

// pointID returns the id of a chunk's point. The attempt implies the document and its version, and the collection
// implies the model, so the id includes neither.
func pointID(s storeapi.Scope, attempt string, ordinal int) *qd.PointId {
	var b []byte
	for _, part := range []string{s.Tenant, s.UID, attempt} {
		b = append(binary.AppendUvarint(b, uint64(len(part))), part...)
	}
	return qd.NewIDUUID(uuid.NewSHA1(idNamespace, binary.AppendUvarint(b, uint64(ordinal))).String())
}

// shape selects one of a model's collections.
type shape struct {
	space uint8
	dims  int
}

// PutPoints implements [storeapi.VectorStore].
func (s *Store) PutPoints(ctx context.Context, a storeapi.Attempt, model string, points []storeapi.Point) error {
	byShape := make(map[shape][]*qd.PointStruct)
	bytes := make(map[shape]int)
	flush := func(key shape) error {
		list := byShape[key]
		byShape[key], bytes[key] = nil, 0
		return s.upsert(ctx, s.collectionName(model, key.space, key.dims), key.dims, list)
	}
	for _, p := range points {
		key := shape{p.Space, len(p.Vectors[0])}
		byShape[key] = append(byShape[key], &qd.PointStruct{
			Id:      pointID(a.Scope, a.ID, p.Ordinal),
			Vectors: qd.NewVectorsMulti(p.Vectors),
			Payload: map[string]*qd.Value{
				fieldTenant:   qd.NewValueString(a.Tenant),
				fieldKB:       qd.NewValueString(a.UID),
				fieldDocument: qd.NewValueString(a.Document),
				fieldAttempt:  qd.NewValueString(encodeAttempt(a.ID)),
				fieldChunk:    qd.NewValueInt(int64(p.Ordinal)),
			},
		})
		bytes[key] += bytesPerDimension * len(p.Vectors) * key.dims
		if len(byShape[key]) == writePoints || bytes[key] >= writeBytes {
			if err := flush(key); err != nil {
				return err
			}
		}
	}
	for key, list := range byShape {
		if len(list) > 0 {
			if err := flush(key); err != nil {
				return err
			}
		}
	}
	return nil
}

// upsert writes one batch. If the collection no longer exists, because it was deleted or the server was
// replaced, upsert creates it again.
func (s *Store) upsert(ctx context.Context, name string, dims int, points []*qd.PointStruct) error {
	callCtx, cancel := withWriteTimeout(ctx)
	defer cancel()

	send := func(current settings) error {
		for batch := range slices.Chunk(points, current.maxUpsertPoints) {
			request := &qd.UpsertPoints{CollectionName: name, Wait: qd.PtrOf(true), Points: batch}
			if _, err := s.points.Upsert(callCtx, request); err != nil {
				return err
			}
		}
		return nil
	}

	for try := 0; ; try++ {
		err := s.ensureCollection(callCtx, name, dims)
		if err == nil {
			err = s.withSettings(callCtx, name, send)
		}
		if !isNotFound(err) || try > 0 {
			return storeError(ctx, err)
		}
		s.ready.Delete(name)
		s.ids.Delete(name)
	}
}

// scopeFilter returns the filter for a knowledge base's points, with further conditions.
func scopeFilter(s storeapi.Scope, more ...*qd.Condition) *qd.Filter {
	return &qd.Filter{
		Must: append(
			[]*qd.Condition{qd.NewMatchKeyword(fieldTenant, s.Tenant), qd.NewMatchKeyword(fieldKB, s.UID)},
			more...),
	}
}

// deleteBatch is the maximum number of ids in the filter of one deletion.
const deleteBatch = 1000

// DeletePoints implements [storeapi.VectorStore].
func (s *Store) DeletePoints(ctx context.Context, sc storeapi.Scope, attempts []string) error {
	if len(attempts) == 0 {
		return nil
	}
	return s.delete(ctx, filtersByField(sc, fieldAttempt, encodeAttempts(attempts)))
}

// DeleteScopePoints implements [storeapi.VectorStore].
func (s *Store) DeleteScopePoints(ctx context.Context, sc storeapi.Scope, exceptModels ...string) error {
	return s.delete(ctx, singleFilter(scopeFilter(sc)), func(name string) bool {
		return !slices.ContainsFunc(exceptModels, func(model string) bool { return s.matchModel(model)(name) })
	})
}

// deleteFilters returns the filters of a deletion, one for each request, within a collection's limits.
type deleteFilters func(settings) []*qd.Filter

func singleFilter(filter *qd.Filter) deleteFilters {
	return func(settings) []*qd.Filter { return []*qd.Filter{filter} }
}

func filtersByField(sc storeapi.Scope, field string, values []string) deleteFilters {
	return func(current settings) (filters []*qd.Filter) {
		for batch := range slices.Chunk(values, min(deleteBatch, current.maxConditionIDs)) {
			filters = append(filters, scopeFilter(sc, qd.NewMatchKeywords(field, batch...)))
		}
		return filters
	}
}

// delete removes the matching points from all collections whose names satisfy the predicates. Qdrant only marks
// them as deleted: their bytes stay on its disk until it rewrites their segment.
func (s *Store) delete(ctx context.Context, filters deleteFilters, predicates ...func(name string) bool) error {
	names, err := s.listCollections(ctx, predicates...)
	if err != nil || len(names) == 0 {
		return err
	}

	return forEachConcurrently(names, func(name string) error { return s.deleteFrom(ctx, name, filters) })
}

func (s *Store) deleteFrom(ctx context.Context, name string, filters deleteFilters) error {
	err := s.withSettings(ctx, name, func(current settings) error {
		for _, filter := range filters(current) {
			if err := s.deleteMatching(ctx, name, filter); err != nil {
				return err
			}
		}
		return nil
	})
	if isNotFound(err) {
		return nil
	}
	return storeError(ctx, err)
}

func (s *Store) deleteMatching(ctx context.Context, collection string, filter *qd.Filter) error {
	ctx, cancel := withWriteTimeout(ctx)
	defer cancel()

	response, err := s.points.Delete(ctx, &qd.DeletePoints{
		CollectionName: collection,
		Wait:           qd.PtrOf(true),
		Points:         qd.NewPointsSelectorFilter(filter),
	})
	if response.GetResult().GetStatus() == qd.UpdateStatus_WaitTimeout {
		return status.Error(codes.DeadlineExceeded, "the deletion is queued, but not applied yet")
	}
	return err
}
