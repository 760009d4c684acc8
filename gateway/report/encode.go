package report

import (
	"math"
	"time"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/storeapi"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Encode converts figures to the messages of the API.
func Encode(list ...Figures) []*v1.UsageFigures {
	out := make([]*v1.UsageFigures, len(list))
	for i, f := range list {
		out[i] = encode(f)
	}
	return out
}

func encode(f Figures) *v1.UsageFigures {
	transcribed := time.Duration(f.Meters[storeapi.MeterTranscribedMillis]) * time.Millisecond

	out := &v1.UsageFigures{
		Date:    formatDay(f.From),
		EndDate: formatDay(f.To),

		ActiveUsers:      f.Users,
		ActiveUsersMonth: f.MonthUsers,

		Calls:               f.Calls,
		ServedCalls:         f.Meters[storeapi.MeterServedCalls],
		RefusedCalls:        f.Meters[storeapi.MeterRefusedCalls],
		LimitedCalls:        f.Meters[storeapi.MeterLimitedCalls],
		FailedCalls:         f.Failed,
		AvailabilityPercent: averageOf(f.Availability),

		Searches:        f.Searches,
		SearchRelevance: averageOf(f.Relevance),
		Ratings:         f.Ratings,
		Satisfaction:    averageOf(f.Satisfaction),

		Answers:               f.Meters[storeapi.MeterAnswers],
		LlmInputTokens:        f.Meters[storeapi.MeterLLMInput],
		LlmOutputTokens:       f.Meters[storeapi.MeterLLMOutput],
		LlmEstimatedTokens:    f.Meters[storeapi.MeterLLMEstimated],
		OwnLlmInputTokens:     f.Meters[storeapi.MeterOwnLLMInput],
		OwnLlmOutputTokens:    f.Meters[storeapi.MeterOwnLLMOutput],
		OwnLlmEstimatedTokens: f.Meters[storeapi.MeterOwnLLMEstimated],

		KnowledgeBasesCreated:        f.KnowledgeBases,
		KnowledgeBaseCompletion:      averageOf(f.Completion),
		KnowledgeBaseCreationMinutes: averageOf(f.FillMinutes),
		DocumentsProcessed:           f.Documents,
		DocumentProcessingSeconds:    averageOf(f.DocumentSeconds),
		EmbeddedChunks:               f.Meters[storeapi.MeterEmbeddedChunks],
		EmbeddedBytes:                f.Meters[storeapi.MeterEmbeddedBytes],
		TranscribedMinutes:           transcribed.Minutes(),

		StorageBytes:    f.StorageBytes,
		StorageByteDays: f.StorageByteDays,
	}
	if f.Tenant != "" {
		out.Tenant = rpc.TenantsPrefix + f.Tenant
	}
	return out
}

// averageOf returns an average, or nil if there were no values.
func averageOf(x float64) *float64 {
	if math.IsNaN(x) {
		return nil
	}
	return &x
}
