package qdranttest

import (
	"cmp"
	"context"
	"math"
	"slices"

	qd "github.com/qdrant/go-client/qdrant"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

type point struct {
	id      string
	payload map[string]*qd.Value
	vectors [][]float32 // normalized to unit length
}

type pointsService struct {
	qd.UnimplementedPointsServer
	server *Server
}

func completed() *qd.PointsOperationResponse {
	return &qd.PointsOperationResponse{Result: &qd.UpdateResult{Status: qd.UpdateStatus_Completed}}
}

// Upsert implements qd.PointsServer.
func (p pointsService) Upsert(_ context.Context, r *qd.UpsertPoints) (*qd.PointsOperationResponse, error) {
	p.server.mu.Lock()
	defer p.server.mu.Unlock()
	c, err := p.server.find(r.GetCollectionName())
	if err != nil {
		return nil, err
	}
	written := make([]*point, len(r.GetPoints()))
	for i, in := range r.GetPoints() {
		vectors, err := c.vectors(in.GetVectors().GetVector().GetMultiDense().GetVectors())
		if err != nil {
			return nil, err
		}
		written[i] = &point{id: in.GetId().GetUuid(), payload: in.GetPayload(), vectors: vectors}
	}
	for _, w := range written {
		c.points[w.id] = w
	}
	return completed(), nil
}

// vectors checks the dimensions of a multivector, and normalizes it.
func (c *collection) vectors(in []*qd.DenseVector) ([][]float32, error) {
	if len(in) == 0 {
		return nil, unsupported("a point without several vectors")
	}
	out := make([][]float32, len(in))
	for i, v := range in {
		if len(v.GetData()) != c.dims {
			return nil, status.Errorf(codes.InvalidArgument,
				"Wrong input: Vector dimension error: expected dim: %d, got %d", c.dims, len(v.GetData()))
		}
		out[i] = unit(v.GetData())
	}
	return out, nil
}

func unit(v []float32) []float32 {
	length := math.Sqrt(dot(v, v))
	out := slices.Clone(v)
	if length > 0 {
		for i := range out {
			out[i] = float32(float64(out[i]) / length)
		}
	}
	return out
}

func dot(a, b []float32) float64 {
	sum := 0.0
	for i := range a {
		sum += float64(a[i]) * float64(b[i])
	}
	return sum
}

// Delete implements qd.PointsServer.
func (p pointsService) Delete(_ context.Context, r *qd.DeletePoints) (*qd.PointsOperationResponse, error) {
	if r.GetPoints().GetFilter() == nil {
		return nil, unsupported("deleting without a filter")
	}
	return completed(), p.server.each(
		r.GetCollectionName(),
		r.GetPoints().GetFilter(),
		func(c *collection, found *point) {
			delete(c.points, found.id)
		},
	)
}

// Count implements qd.PointsServer.
func (p pointsService) Count(_ context.Context, r *qd.CountPoints) (*qd.CountResponse, error) {
	n := uint64(0)
	err := p.server.each(r.GetCollectionName(), r.GetFilter(), func(*collection, *point) { n++ })
	return &qd.CountResponse{Result: &qd.CountResult{Count: n}}, err
}

// CreateFieldIndex implements qd.PointsServer.
func (p pointsService) CreateFieldIndex(
	_ context.Context,
	r *qd.CreateFieldIndexCollection,
) (*qd.PointsOperationResponse, error) {
	p.server.mu.Lock()
	defer p.server.mu.Unlock()
	c, err := p.server.find(r.GetCollectionName())
	if err != nil {
		return nil, err
	}
	c.indexes[r.GetFieldName()] = r.GetFieldType()
	return completed(), nil
}

// Facet implements qd.PointsServer.
func (p pointsService) Facet(_ context.Context, r *qd.FacetCounts) (*qd.FacetResponse, error) {
	counts, indexed := make(map[string]uint64), true
	err := p.server.each(r.GetCollectionName(), r.GetFilter(), func(c *collection, found *point) {
		_, indexed = c.indexes[r.GetKey()]
		counts[found.payload[r.GetKey()].GetStringValue()]++
	})
	if err == nil && !indexed {
		err = status.Errorf(codes.InvalidArgument, "Bad request: No index for `%s` which supports facet", r.GetKey())
	}
	out := &qd.FacetResponse{}
	for value, n := range counts {
		out.Hits = append(out.Hits, &qd.FacetHit{Value: qd.NewFacetValue(value), Count: n})
	}
	slices.SortFunc(out.GetHits(), func(a, b *qd.FacetHit) int {
		return cmp.Or(
			cmp.Compare(b.GetCount(), a.GetCount()),
			cmp.Compare(a.GetValue().GetStringValue(), b.GetValue().GetStringValue()),
		)
	})
	out.Hits = out.GetHits()[:min(len(out.GetHits()), int(r.GetLimit()))]
	return out, err
}

// Scroll implements qd.PointsServer.
func (p pointsService) Scroll(_ context.Context, r *qd.ScrollPoints) (*qd.ScrollResponse, error) {
	var all []*qd.RetrievedPoint
	err := p.server.each(r.GetCollectionName(), r.GetFilter(), func(_ *collection, found *point) {
		if found.id >= r.GetOffset().GetUuid() {
			all = append(all, &qd.RetrievedPoint{Id: qd.NewIDUUID(found.id), Payload: found.payload})
		}
	})
	slices.SortFunc(all, func(a, b *qd.RetrievedPoint) int {
		return cmp.Compare(a.GetId().GetUuid(), b.GetId().GetUuid())
	})
	if n := int(r.GetLimit()); len(all) > n {
		return &qd.ScrollResponse{Result: all[:n], NextPageOffset: all[n].GetId()}, err
	}
	return &qd.ScrollResponse{Result: all}, err
}

// QueryBatch implements qd.PointsServer.
func (p pointsService) QueryBatch(_ context.Context, r *qd.QueryBatchPoints) (*qd.QueryBatchResponse, error) {
	out := &qd.QueryBatchResponse{}
	for _, q := range r.GetQueryPoints() {
		found, err := p.query(r.GetCollectionName(), q)
		if err != nil {
			return nil, err
		}
		out.Result = append(out.Result, &qd.BatchResult{Result: found})
	}
	return out, nil
}

func (p pointsService) query(name string, q *qd.QueryPoints) ([]*qd.ScoredPoint, error) {
	var out []*qd.ScoredPoint
	var queryErr error
	queryVectors := q.GetQuery().GetNearest().GetMultiDense().GetVectors()
	err := p.server.each(name, q.GetFilter(), func(c *collection, found *point) {
		vectors, err := c.vectors(queryVectors)
		if err != nil {
			queryErr = err
			return
		}
		score := 0.0
		for _, v := range vectors {
			best := math.Inf(-1)
			for _, w := range found.vectors {
				best = max(best, dot(v, w))
			}
			score += best
		}
		s := &qd.ScoredPoint{Id: qd.NewIDUUID(found.id), Score: float32(score), Payload: make(map[string]*qd.Value)}
		for _, field := range q.GetWithPayload().GetInclude().GetFields() {
			s.Payload[field] = found.payload[field]
		}
		out = append(out, s)
	})
	slices.SortFunc(out, func(a, b *qd.ScoredPoint) int {
		return cmp.Or(cmp.Compare(b.GetScore(), a.GetScore()), cmp.Compare(a.GetId().GetUuid(), b.GetId().GetUuid()))
	})
	out = out[min(len(out), int(q.GetOffset())):]
	return out[:min(len(out), int(q.GetLimit()))], cmp.Or(err, queryErr)
}
