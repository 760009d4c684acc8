package retrieval

import (
	"cmp"

	"google.golang.org/protobuf/reflect/protoreflect"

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
		Doubtful: res.LowConfidence && len(hits) > 0, Corrections: correctionsProto(q.corrected.Corrections), CorrectedQuery: q.corrected.Text}
}

// appliedConfig memoizes the EffectiveConfig message of a configuration. Responses share the message, so
// it must not be modified.
type appliedConfig struct {
	config                       kb.Effective
	brief                        bool
	configVersion, tenantVersion int64
	proto                        *granaryv1.EffectiveConfig
}

// appliedConfig returns the effective configuration for the response. It usually equals that of the
// previous search.
func (q *Query) appliedConfig() *granaryv1.EffectiveConfig {
	a, config, brief := q.index.applied.Load(), q.config, q.log != nil && !q.request.GetExplain()
	if brief {
		config.Synonyms = "" // they may be longer than the hits
	}
	if a == nil || a.config != config || a.brief != brief || a.configVersion != q.configVersion || a.tenantVersion != q.tenantVersion {
		a = &appliedConfig{config: config, brief: brief, configVersion: q.configVersion, tenantVersion: q.tenantVersion,
			proto: wire.EffectiveProto(config, q.configVersion, q.tenantVersion)}
		if config.Synonyms == "" {
			a.proto.Config.Retrieval.Synonyms = nil
		}
		if brief {
			omitRareDefaults(a.proto)
		}
		q.index.applied.Store(a)
	}
	return a.proto
}

// omitRareDefaults removes the settings that few searches use unless they are set, because every response
// would pay for encoding them.
func omitRareDefaults(e *granaryv1.EffectiveConfig) {
	settings := e.GetConfig().GetRetrieval().ProtoReflect()
	for _, name := range [...]protoreflect.Name{"max_per_document", "recency_weight", "recency_half_life_days", "date_key", "prefer_latest"} {
		if path := "retrieval." + string(name); e.GetSources()[path] == granaryv1.ConfigLayer_CONFIG_LAYER_BUILT_IN {
			delete(e.Sources, path)
			settings.Clear(settings.Descriptor().Fields().ByName(name))
		}
	}
}
