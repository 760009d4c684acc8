package qdrant

import (
	"context"
	"encoding/binary"
	"slices"

	"github.com/google/uuid"
	qd "github.com/qdrant/go-client/qdrant"

	"granary.dev/granary/internal/domain/storeapi"
)

// An upsert has at most writePoints points, and about writeBytes bytes of vectors.
const (
	writePoints = 512
	writeBytes  = 4 << 20
)

// idSpace is the UUID namespace of point ids.
var idSpace = uuid.MustParse("6f0c8a2e-4b53-5a0e-9d0e-6f2b8c3a1d74")

// idOf returns the id of a chunk's point. The attempt implies the document and its version, and the collection
// implies the model, so the id includes neither.
func idOf(s storeapi.Scope, attempt string, ordinal int) *qd.PointId {
	var b []byte
	for _, part := range []string{s.Tenant, s.UID, attempt} {
		b = append(binary.AppendUvarint(b, uint64(len(part))), part...)
	}
	return qd.NewIDUUID(uuid.NewSHA1(idSpace, binary.AppendUvarint(b, uint64(ordinal))).String())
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
	flush := func(of shape) error {
		list := byShape[of]
		byShape[of], bytes[of] = nil, 0
		return s.upsert(ctx, s.nameOf(model, of.space, of.dims), of.dims, list)
	}
	for _, p := range points {
		of := shape{p.Space, len(p.Vectors[0])}
		byShape[of] = append(byShape[of], &qd.PointStruct{
			Id:      idOf(a.Scope, a.ID, p.Ordinal),
			Vectors: qd.NewVectorsMulti(p.Vectors),
			Payload: map[string]*qd.Value{
				fieldTenant:   qd.NewValueString(a.Tenant),
				fieldKB:       qd.NewValueString(a.UID),
				fieldDocument: qd.NewValueString(a.Document),
				fieldAttempt:  qd.NewValueString(encodeAttempt(a.ID)),
				fieldChunk:    qd.NewValueInt(int64(p.Ordinal)),
			},
		})
		bytes[of] += 4 * len(p.Vectors) * of.dims
		if len(byShape[of]) == writePoints || bytes[of] >= writeBytes {
			if err := flush(of); err != nil {
				return err
			}
		}
	}
	for of, list := range byShape {
		if len(list) > 0 {
			if err := flush(of); err != nil {
				return err
			}
		}
	}
	return nil
}

// upsert writes one batch. If the collection no longer exists, because it was deleted or the server was
// replaced, upsert creates it again.
func (s *Store) upsert(ctx context.Context, name string, dims int, points []*qd.PointStruct) error {
	within, cancel := writing(ctx)
	defer cancel()
	for try := 0; ; try++ {
		err := s.ensure(within, name, dims)
		if err == nil {
			_, err = s.points.Upsert(within, &qd.UpsertPoints{
				CollectionName: name,
				Wait:           qd.PtrOf(true),
				Points:         points,
			})
		}
		if !missing(err) || try > 0 {
			return failure(ctx, err)
		}
		s.ready.Delete(name)
	}
}

// of returns the filter for a knowledge base's points, with further conditions.
func of(s storeapi.Scope, more ...*qd.Condition) *qd.Filter {
	return &qd.Filter{
		Must: append(
			[]*qd.Condition{qd.NewMatchKeyword(fieldTenant, s.Tenant), qd.NewMatchKeyword(fieldKB, s.UID)},
			more...),
	}
}

// CountPoints implements [storeapi.VectorStore].
func (s *Store) CountPoints(ctx context.Context, a storeapi.Attempt, model string) (int, error) {
	names, err := s.names(ctx, s.of(model))
	if err != nil {
		return 0, err
	}
	n := 0
	for _, name := range names {
		within, cancel := writing(ctx) // Qdrant queues it behind writes
		r, err := s.points.Count(within, &qd.CountPoints{
			CollectionName: name,
			Exact:          qd.PtrOf(true),
			Filter:         of(a.Scope, qd.NewMatchKeyword(fieldAttempt, encodeAttempt(a.ID))),
		})
		cancel()
		if err != nil && !missing(err) {
			return 0, failure(ctx, err)
		}
		n += int(r.GetResult().GetCount())
	}
	return n, nil
}

// deleteAtOnce is the maximum number of ids in the filter of one deletion.
const deleteAtOnce = 1000

// DeletePoints implements [storeapi.VectorStore].
func (s *Store) DeletePoints(ctx context.Context, sc storeapi.Scope, attempts []string) error {
	return s.deleteOf(ctx, sc, fieldAttempt, encodeAttempts(attempts))
}

// DeleteDocumentPoints implements [storeapi.VectorStore].
func (s *Store) DeleteDocumentPoints(ctx context.Context, sc storeapi.Scope, documents []string) error {
	return s.deleteOf(ctx, sc, fieldDocument, documents)
}

func (s *Store) deleteOf(ctx context.Context, sc storeapi.Scope, field string, values []string) error {
	for some := range slices.Chunk(values, deleteAtOnce) {
		if err := s.delete(ctx, of(sc, qd.NewMatchKeywords(field, some...))); err != nil {
			return err
		}
	}
	return nil
}

// DeleteScopePoints implements [storeapi.VectorStore].
func (s *Store) DeleteScopePoints(ctx context.Context, sc storeapi.Scope, but ...string) error {
	return s.delete(ctx, of(sc), func(name string) bool {
		return !slices.ContainsFunc(but, func(model string) bool { return s.of(model)(name) })
	})
}

// DeleteTenantPoints implements [storeapi.VectorStore].
func (s *Store) DeleteTenantPoints(ctx context.Context, tenant string) error {
	return s.delete(ctx, &qd.Filter{Must: []*qd.Condition{qd.NewMatchKeyword(fieldTenant, tenant)}})
}

// delete removes the matching points from all collections whose names satisfy the predicates.
func (s *Store) delete(ctx context.Context, what *qd.Filter, pass ...func(name string) bool) error {
	names, err := s.names(ctx, pass...)
	if err != nil || len(names) == 0 {
		return err
	}
	return all(names, func(name string) error {
		within, cancel := writing(ctx)
		defer cancel()
		_, err := s.points.Delete(within, &qd.DeletePoints{
			CollectionName: name,
			Wait:           qd.PtrOf(true),
			Points:         qd.NewPointsSelectorFilter(what),
		})
		if missing(err) {
			return nil
		}
		return failure(ctx, err)
	})
}
