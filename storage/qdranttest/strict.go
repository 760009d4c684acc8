package qdranttest

import (
	"slices"

	qd "github.com/qdrant/go-client/qdrant"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// checkStrictMode rejects a request that exceeds a limit of its collection's strict mode. It follows the rules in
// lib/collection/src/operations/verification of Qdrant 1.16.3.
func (s *Server) checkStrictMode(request any) error {
	named, ok := request.(interface{ GetCollectionName() string })
	if !ok {
		return nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.collections[named.GetCollectionName()]
	if c == nil || !c.strict.GetEnabled() {
		return nil
	}

	if !(strictMode{c.strict}).allows(request) {
		return status.Error(codes.InvalidArgument, "Bad request: a limit of strict mode is exceeded")
	}
	return nil
}

type strictMode struct{ *qd.StrictModeConfig }

func (m strictMode) allows(request any) bool {
	switch r := request.(type) {
	case *qd.UpsertPoints:
		return isWithin(uint64(len(r.GetPoints())), m.UpsertMaxBatchsize)
	case *qd.DeletePoints:
		return m.allowsFilter(r.GetPoints().GetFilter())
	case *qd.CountPoints:
		return m.allowsExact(r.GetExact()) && m.allowsFilter(r.GetFilter())
	case *qd.FacetCounts:
		return isWithin(uint32(r.GetLimit()), m.MaxQueryLimit) && m.allowsFilter(r.GetFilter())
	case *qd.ScrollPoints:
		return isWithin(r.GetLimit(), m.MaxQueryLimit) && m.allowsFilter(r.GetFilter())
	case *qd.QueryBatchPoints:
		return isWithin(uint64(len(r.GetQueryPoints())), m.SearchMaxBatchsize) &&
			!slices.ContainsFunc(r.GetQueryPoints(), func(q *qd.QueryPoints) bool { return !m.allowsQuery(q) })
	}
	return true
}

func (m strictMode) allowsQuery(q *qd.QueryPoints) bool {
	oversampling := float32(q.GetParams().GetQuantization().GetOversampling())
	if !isWithin(oversampling, m.SearchMaxOversampling) || !isWithin(uint32(q.GetLimit()), m.MaxQueryLimit) {
		return false
	}
	if !isWithin(uint32(q.GetParams().GetHnswEf()), m.SearchMaxHnswEf) {
		return false
	}
	return m.allowsExact(q.GetParams().GetExact()) && m.allowsFilter(q.GetFilter())
}

func (m strictMode) allowsExact(exact bool) bool {
	return !exact || m.SearchAllowExact == nil || m.GetSearchAllowExact()
}

func (m strictMode) allowsFilter(f *qd.Filter) bool {
	conditions := slices.Concat(f.GetMust(), f.GetShould(), f.GetMustNot())
	if !isWithin(uint64(len(conditions)), m.FilterMaxConditions) {
		return false
	}

	for _, c := range conditions {
		size := len(c.GetHasId().GetHasId()) + len(c.GetField().GetMatch().GetKeywords().GetStrings())
		if !isWithin(uint64(size), m.ConditionMaxSize) {
			return false
		}
	}
	return true
}

func isWithin[T uint32 | uint64 | float32](value T, limit *T) bool {
	return limit == nil || value <= *limit
}
