package embed

import (
	"context"
	"errors"
	"net/http"
	"time"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/service"
)

// currentVariant returns the negotiated request variant.
func (r *Remote) currentVariant() requestVariant {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.variant
}

// renegotiate reports whether a request that failed in variant f should be repeated in the
// current one. Otherwise it returns the best explanation of the failure.
func (r *Remote) renegotiate(ctx context.Context, f requestVariant, err error) (bool, error) {
	if errors.Is(err, service.ErrResponseTooLong) {
		// A single vector shows whether the model's own are longer than configured.
		if probeErr := r.sendProbe(ctx, f); pipeline.ReasonOf(probeErr) == ReasonWrongDims {
			err = probeErr
		}
	}

	switch {
	case pipeline.ReasonOf(err) == ReasonWrongDims,
		lacksNativeAPI(f, err),
		r.asksForBase64(f) && isUnsupported(err),
		r.garblesBase64(ctx, f, err):
		return r.currentVariant() != f || r.negotiateVariant(ctx, f, err), err
	}
	return false, err
}

// isUnsupported reports whether a service says that it lacks something that a request asked for.
func isUnsupported(err error) bool {
	status, ok := errors.AsType[*service.StatusError](err)
	return ok && (status.Code == http.StatusUnsupportedMediaType || status.Code == http.StatusNotImplemented)
}

// garblesBase64 reports whether a response to a request for Base64 was invalid, and that of a probe is too.
func (r *Remote) garblesBase64(ctx context.Context, f requestVariant, err error) bool {
	if !r.asksForBase64(f) || pipeline.ReasonOf(err) != ReasonBadResponse {
		return false
	}
	return mayLackBase64(r.sendProbe(ctx, f))
}

// crashesOnBase64 reports whether err, which looks like an outage, happens only to requests for Base64. A service
// that crashes on them drops the connection, or its proxy answers 502.
func (r *Remote) crashesOnBase64(ctx context.Context, f requestVariant, err error) bool {
	hasWorked := r.outage.SucceededSince(time.Time{})
	if hasWorked || !r.asksForBase64(f) || !service.IsTransient(err) {
		return false
	}

	numbers := f
	numbers.encoding = encodingFloat
	if err := r.tryVariant(ctx, numbers); err != nil && pipeline.ReasonOf(err) != ReasonWrongDims {
		return false
	}

	// A real outage may have ended in between.
	return service.IsTransient(r.tryVariant(ctx, f))
}

func (r *Remote) asksForBase64(f requestVariant) bool { return r.config.encodingFormat(f) == "base64" }

// mayLackBase64 reports whether err could be the result of asking for Base64: the service rejects it, or
// encodes something else than float32 values.
func mayLackBase64(err error) bool {
	reason := pipeline.ReasonOf(err)
	return service.IsRejection(err) || isUnsupported(err) || reason == ReasonBadResponse || reason == ReasonWrongDims
}

// lacksNativeAPI reports whether err suggests that only the OpenAI-compatible API is reachable.
func lacksNativeAPI(f requestVariant, err error) bool {
	return f.native && (isMissingRoute(err) || pipeline.ReasonOf(err) == ReasonBadResponse)
}

// negotiateVariant looks for a request variant that the service accepts. err is the failure of f,
// and must not be the fault of the texts.
func (r *Remote) negotiateVariant(ctx context.Context, f requestVariant, err error) bool {
	wasNative := f.native
	wasShortened := f.shorten
	for err != nil {
		switch {
		case pipeline.ReasonOf(err) == ReasonWrongDims && !f.shorten:
			f.shorten = true
		case f.native && (lacksNativeAPI(f, err) || service.IsRejection(err)):
			f.native = false
		case r.asksForBase64(f) && mayLackBase64(err):
			// The length may have been wrong only because of the encoding.
			f.encoding = encodingFloat
			f.shorten = wasShortened
		case service.IsRejection(err) && f.encoding != encodingOmitted:
			f.encoding = encodingOmitted
		default:
			return false
		}
		f, err = r.probeDimensionNames(ctx, f)
	}
	if wasNative && !f.native {
		// The failure may have passed: Ollama also answers 404 until the model is pulled.
		native := requestVariant{native: true, shorten: f.shorten}
		if err := r.sendProbe(ctx, native); !lacksNativeAPI(native, err) && !service.IsRejection(err) {
			f = native
		}
	}
	r.setVariant(f)
	return true
}

// probeDimensionNames sends a probe. If the service rejects or ignores the parameter dimensions, and takes
// output_dimension instead, it returns that variant.
func (r *Remote) probeDimensionNames(ctx context.Context, f requestVariant) (requestVariant, error) {
	err := r.sendProbe(ctx, f)
	hasFailedToShorten := f.shorten && (service.IsRejection(err) || pipeline.ReasonOf(err) == ReasonWrongDims)
	if !hasFailedToShorten || r.config.Service != OpenAI {
		return f, err
	}

	other := f
	other.outputDimension = !f.outputDimension
	if r.sendProbe(ctx, other) != nil {
		return f, err
	}
	return other, nil
}

func (r *Remote) setVariant(f requestVariant) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.variant.native && !f.native && r.config.Log != nil {
		r.config.Log.Warn(
			"the embedding service's native API is unreachable, and its OpenAI-compatible API may truncate long chunks; forward the path and restart",
			"path",
			nativePaths[r.config.Service],
		)
	}
	r.variant = f
}
