package retrieval

import (
	"cmp"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// buildResponse assembles the response.
func (q *Query) buildResponse(res search.Result, hits []*granaryv1.Hit) *granaryv1.SearchResponse {
	if res.Plan.NoPhrase {
		q.message = cmp.Or(q.message, noPhraseMessage(hits))
	}
	method, message := q.fallbackStatus()
	return &granaryv1.SearchResponse{Hits: hits, Revision: int64(res.Revision), FallbackUsed: method, Message: message, Stale: q.stale,
		Applied: q.appliedConfig(), OnTheWay: q.pending, CurrentRevision: q.currentRevision,
		Doubtful: res.LowConfidence && len(hits) > 0}
}

// appliedConfig memoizes the EffectiveConfig message of a configuration. Responses share the message, so
// it must not be modified.
type appliedConfig struct {
	config                       kb.Effective
	configVersion, tenantVersion int64
	proto                        *granaryv1.EffectiveConfig
}

// appliedConfig returns the effective configuration for the response. It usually equals that of the
// previous search.
func (q *Query) appliedConfig() *granaryv1.EffectiveConfig {
	a := q.index.applied.Load()
	if a == nil || a.config != q.config || a.configVersion != q.configVersion || a.tenantVersion != q.tenantVersion {
		a = &appliedConfig{config: q.config, configVersion: q.configVersion, tenantVersion: q.tenantVersion,
			proto: wire.EffectiveProto(q.config, q.configVersion, q.tenantVersion)}
		q.index.applied.Store(a)
	}
	return a.proto
}
