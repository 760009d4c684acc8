package kb

import (
	"math"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/settings"
)

// ChunkListType is the media type of a source that is a list of chunks in JSON.
const ChunkListType = "application/vnd.granary.chunks+json"

// MayHaveVectors reports whether a source of a media type can hold the vectors of an external model.
func MayHaveVectors(mediaType string) bool {
	return mediaType == ChunkListType || mediaType == RecordType
}

// CheckVector rejects a caller's vector that has no direction. field is its path in the request.
func CheckVector(field string, vector []float32) error {
	isZero := true
	for i, x := range vector {
		if math.IsNaN(float64(x)) || math.IsInf(float64(x), 0) {
			return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonVectorInvalid,
				"%s[%d] is %v; a vector must have finite numbers", field, i, x)
		}
		isZero = isZero && x == 0
	}
	if isZero {
		return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonVectorInvalid,
			"%s has only zeros, so it cannot be compared with others", field)
	}
	return nil
}

// NoModelError rejects something that needs vectors, such as "semantic search", in a knowledge base without them.
func NoModelError(what string) error {
	return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonNoEmbeddingModel,
		"%s needs an embedding model, and this knowledge base has none; reindex it with a model, or use keyword search",
		what)
}

// CheckDimensions rejects a caller's vector of length n, or with n = 0 the lack of one, unless it fits the model.
// owner is what the vector belongs to, such as "the query".
func CheckDimensions(owner string, n int, model string) error {
	switch _, want := settings.ParseExternalModel(model); {
	case n == want:
		return nil
	case model == settings.NoModel:
		return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonVectorInvalid,
			"%s has a vector, but this knowledge base stores none; leave the vector out", owner)
	case want == 0:
		return apierror.Errorf(
			apierror.CodeInvalidArgument,
			apierror.ReasonVectorInvalid,
			"%s has a vector, but this knowledge base computes its own; create one with the embedding model external:NAME/%d",
			owner,
			n,
		)
	case n == 0:
		return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonVectorRequired,
			"%s has no vector, and this server cannot compute one with the model %s", owner, model)
	default:
		return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonVectorInvalid,
			"%s has a vector of %d dimensions, but the model %s has %d", owner, n, model, want)
	}
}
