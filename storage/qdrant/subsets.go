package qdrant

import (
	"slices"

	qd "github.com/qdrant/go-client/qdrant"
)

const (
	// maxRequestBytes is the default message limit of gRPC, less some room. Qdrant itself accepts more, but a proxy
	// may not, and a bounded request also takes a bounded time.
	maxRequestBytes = 3 << 20
	// maxFilterIDs is the number of ids in one filter. Each takes up to 40 bytes, and some microseconds of Qdrant's time.
	maxFilterIDs = 20_000
	// maxScanBytes is the size of the vectors that one request compares in a sparse subset, so that it ends well
	// within its timeout.
	maxScanBytes = 512 << 20
	// scopeConditions is the number of conditions in a [scopeFilter].
	scopeConditions = 2
)

// subset is a part of the points that a search covers, and that one filter can describe.
type subset struct {
	filter *qd.Filter
	exact  bool // the graph is unreliable or unnecessary for it
}

// subsets divides the points of the search. It returns at least one subset.
func (s *spaceSearch) subsets() []subset {
	q := &s.query
	if q.Except || len(q.Attempts)+len(q.Points) == 0 {
		filter := scopeFilter(s.scope)

		// A deny list only saves results, because the caller checks each. So one that is too long can be cut.
		filter.MustNot = s.attemptConditions(q.Attempts[:min(len(q.Attempts), s.idsPerFilter())])
		return []subset{{filter: filter, exact: s.isSmall(q.Matches) || s.isSparse(q.Matches)}}
	}
	return slices.Concat(s.attemptSubsets(), s.pointSubsets())
}

func (s *spaceSearch) attemptSubsets() (subsets []subset) {
	attempts := s.query.Attempts
	if len(attempts) == 0 {
		return nil
	}

	matches := s.query.Matches - len(s.query.Points)
	parts := divideUp(len(attempts), s.idsPerFilter())
	isSparse := s.isSparse(matches / parts)
	if isSparse {
		parts = max(parts, divideUp(s.vectorBytes(matches), maxScanBytes))
	}

	for part := range slices.Chunk(attempts, divideUp(len(attempts), parts)) {
		filter := s.anyOf(s.attemptConditions(part))
		subsets = append(subsets, subset{filter: filter, exact: isSparse || s.isSmall(matches/parts)})
	}
	return subsets
}

func (s *spaceSearch) pointSubsets() (subsets []subset) {
	for part := range slices.Chunk(s.query.Points, s.idsPerFilter()) {
		ids := make([]*qd.PointId, len(part))
		for i, ref := range part {
			ids[i] = pointID(s.scope, ref.Attempt, ref.Ordinal)
		}

		var conditions []*qd.Condition
		for batch := range slices.Chunk(ids, s.settings.maxConditionIDs) {
			conditions = append(conditions, qd.NewHasID(batch...))
		}
		subsets = append(
			subsets,
			subset{filter: s.anyOf(conditions), exact: s.isSmall(len(ids)) || s.isSparse(len(ids))},
		)
	}
	return subsets
}

// idsPerFilter applies the limits of strict mode to [maxFilterIDs].
func (s *spaceSearch) idsPerFilter() int {
	conditions := max(s.settings.maxConditions-scopeConditions, 1)
	return min(maxFilterIDs, conditions*s.settings.maxConditionIDs)
}

// attemptConditions splits a list of attempts into as many conditions as strict mode requires.
func (s *spaceSearch) attemptConditions(attempts []string) (conditions []*qd.Condition) {
	for batch := range slices.Chunk(encodeAttempts(attempts), s.settings.maxConditionIDs) {
		conditions = append(conditions, qd.NewMatchKeywords(fieldAttempt, batch...))
	}
	return conditions
}

func (s *spaceSearch) anyOf(conditions []*qd.Condition) *qd.Filter {
	if len(conditions) == 1 {
		return scopeFilter(s.scope, conditions...)
	}

	filter := scopeFilter(s.scope)
	filter.Should = conditions
	return filter
}

// isSmall reports whether some points are known to be few enough to compare them all.
func (s *spaceSearch) isSmall(points int) bool {
	return points > 0 && s.vectorBytes(points) <= s.settings.maxExactBytes
}

// isSparse reports whether some points should all be compared because the graph hardly connects them.
func (s *spaceSearch) isSparse(points int) bool {
	canScan := s.settings.allowExact && s.settings.maxExactBytes > 0
	return canScan && points > 0 && float64(points) < minGraphShare*float64(s.query.Total)
}

func (s *spaceSearch) vectorBytes(points int) int {
	return points * len(s.vector.Vector) * bytesPerDimension
}

func divideUp(a, b int) int { return (a + b - 1) / b }
