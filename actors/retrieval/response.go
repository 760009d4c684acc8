package retrieval

import (
	"cmp"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/search"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Interim describes the documents that a local model has yet to embed.
type Interim struct {
	Documents int32
	TimeLeft  *durationpb.Duration // nil: unknown
}

// buildResponse assembles the response.
func (q *Query) buildResponse(res search.Result, hits []*granaryv1.Hit) *granaryv1.SearchResponse {
	if res.Plan.NoPhrase {
		q.status.message = cmp.Or(q.status.message, noPhraseMessage(hits))
	}
	method, message := q.status.fallbackStatus()
	out := &granaryv1.SearchResponse{
		Hits:            hits,
		Revision:        int64(res.Revision),
		FallbackUsed:    method,
		Message:         message,
		Stale:           q.target.Stale || q.status.partial,
		Applied:         q.appliedConfig(),
		OnTheWay:        q.target.Pending,
		InterimCount:    q.target.Interim.Documents,
		InterimTimeLeft: q.target.Interim.TimeLeft,
		CurrentRevision: q.currentRevision,
		Doubtful:        res.LowConfidence && len(hits) > 0,

		PhraseCheckTruncated: res.Plan.PhraseCheckTruncated,
	}
	ReportCorrections(out, q.request.GetQuery(), q.reading.corrections)
	if res.Page != nil {
		q.addPage(out, res.Page)
	}

	q.reportUnusedPopularity(out)
	if q.Part == nil {
		ReportUnknownKeys(out, q.unknownKeys())
	} else {
		out.UnknownKeys = q.unknownKeys() // the coordinator reports those that no knowledge base has
	}
	return out
}

func addNote(out *granaryv1.SearchResponse, note string) {
	if out.GetMessage() != "" {
		out.Message += "; "
	}
	out.Message += note
}

// appliedConfig memoizes the EffectiveConfig message of a configuration. Responses share the message, so
// it must not be modified.
type appliedConfig struct {
	config                       settings.Effective
	configVersion, tenantVersion int64
	proto                        *granaryv1.EffectiveConfig
}

// appliedConfig returns the effective configuration for the response. It usually equals that of the
// previous search.
func (q *Query) appliedConfig() *granaryv1.EffectiveConfig {
	if q.fields != nil && !q.request.GetExplain() {
		return nil // it would be longer than the hits
	}

	a, config := q.source.index.applied.Load(), q.target.Config
	if q.target.Log != nil && !q.request.GetExplain() {
		config.Synonyms = "" // they may be longer than the hits
	}
	if a == nil || a.config != config ||
		a.configVersion != q.target.ConfigVersion || a.tenantVersion != q.target.TenantVersion {
		a = &appliedConfig{
			config:        config,
			configVersion: q.target.ConfigVersion,
			tenantVersion: q.target.TenantVersion,
			proto:         wire.EffectiveProto(config, q.target.ConfigVersion, q.target.TenantVersion),
		}
		if config.Synonyms == "" {
			a.proto.Config.Retrieval.Synonyms = nil
		}
		q.source.index.applied.Store(a)
	}
	return a.proto
}
