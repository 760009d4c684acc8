package embed

import (
	"context"
	"time"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/client/backoff"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/service"
)

const (
	// A rejected text of at most this many estimated tokens was not rejected for its length.
	shortTextTokens = 48
	// A service that succeeded within this time is assumed to be healthy.
	healthyWindow = time.Minute
	// How long a call waits out rate limiting before the document is requeued.
	maxRateLimitWait = 5 * time.Second
	// How long the parts of a request wait for a per-minute limit. Giving up would discard the
	// parts of a text that are done, and the next attempt would get no further.
	maxPartWait = 2 * time.Minute

	probeText = "hello"
)

// embed returns the vectors of each text: several if it had to be split, and none if the service
// rejects it. On error, the result is a prefix.
func (r *Remote) embed(ctx context.Context, texts []string) ([][][]float32, error) {
	if len(texts) == 0 {
		return nil, ctx.Err()
	}
	if outage := r.outage.State(); outage.Err != nil {
		return nil, outage.Err
	}
	var parts []string
	counts := make([]int, len(texts))
	for i, text := range texts {
		cut := split(text, r.limits.parts(estimateTokens(text)))
		counts[i], parts = len(cut), append(parts, cut...)
	}
	got, _, err := (&bisector{r: r}).embed(ctx, parts)
	if err != nil && ctx.Err() == nil {
		r.outage.MarkUnavailable(err)
	}
	var out [][][]float32
	for _, n := range counts {
		if len(got) < n {
			break
		}
		var all [][]float32
		for _, vectors := range got[:n] {
			all = append(all, vectors...)
		}
		out, got = append(out, all), got[n:]
	}
	return out, err
}

// bisector determines why a request was rejected: the service rejects everything, the batch is too
// large, or one text is at fault. Error messages differ between services and cannot be relied on.
type bisector struct {
	r       *Remote
	works   bool // the service embeds other texts
	sure    bool // confirmed after it rejected one of these texts
	cutting bool
	patient bool // a request exceeded the rate limit by itself, so its parts take turns
}

// embed embeds texts, bisecting on rejection. alone reports that a single text was rejected.
func (t *bisector) embed(ctx context.Context, texts []string) (out [][][]float32, alone bool, err error) {
	vectors, err := t.requestWithBackoff(ctx, texts)
	if service.IsRejection(err) {
		again, down := t.shouldRetry(ctx, err)
		if down != nil {
			return nil, false, down
		}
		if again {
			vectors, err = t.requestWithBackoff(ctx, texts)
		}
	}
	switch {
	case err == nil:
		for i := range vectors {
			out = append(out, vectors[i:i+1])
		}
		return out, false, nil
	case !service.IsRejection(err):
		return nil, false, err
	case len(texts) == 1:
		out, err = t.embedHalves(ctx, texts[0])
		return out, true, err
	}
	half := (len(texts) + 1) / 2
	out, alone, err = t.embed(ctx, texts[:half])
	if err != nil {
		return out, alone, err
	}
	rest, also, err := t.embed(ctx, texts[half:])
	if alone = alone || also; err == nil && !alone && !t.cutting {
		t.r.limits.recordBatchLimit(half, time.Now())
	}
	return append(out, rest...), alone, err
}

// shouldRetry reports whether a rejected request is worth repeating unchanged. It returns an error
// if the service rejects everything.
func (t *bisector) shouldRetry(ctx context.Context, refusal error) (bool, error) {
	changed := false
	if !t.works {
		var err error
		if changed, err = t.r.checkHealth(ctx, refusal); err != nil {
			return false, err
		}
		t.works = true
	}
	return changed || service.MayBeTransient(refusal), nil
}

// embedHalves embeds a rejected text in two parts. A short text is skipped, provided that the
// service embeds others.
func (t *bisector) embedHalves(ctx context.Context, text string) ([][][]float32, error) {
	words := estimateTokens(text)
	if words <= shortTextTokens {
		if !t.sure {
			if err := t.r.sendProbe(ctx, t.r.currentVariant()); err != nil {
				return nil, err
			}
			t.sure = true
		}
		return [][][]float32{nil}, nil
	}
	was := t.cutting
	t.cutting = true
	defer func() { t.cutting = was }()
	first, second := halves(text)
	parts, _, err := t.embed(ctx, []string{first, second})
	if err != nil {
		return nil, err
	}
	if len(parts[0]) == 1 && len(parts[1]) == 1 {
		t.r.limits.recordTooLong(words)
	}
	return [][][]float32{append(parts[0][:len(parts[0]):len(parts[0])], parts[1]...)}, nil
}

// rateLimitBackoff applies if the service sends no Retry-After. The wait ends before it reaches its maximum.
var rateLimitBackoff = backoff.Exponential{Initial: 250 * time.Millisecond, Max: 2 * maxPartWait}

// requestWithBackoff embeds passages, and waits out rate limiting for a short time.
func (t *bisector) requestWithBackoff(ctx context.Context, texts []string) ([][]float32, error) {
	waited, maxWait := time.Duration(0), maxRateLimitWait
	if t.patient {
		maxWait = maxPartWait
	}
	for failures := 0; ; failures++ {
		if err := t.r.quota.awaitTurn(ctx); err != nil {
			return nil, err
		}

		vectors, err := t.r.request(ctx, texts, passage)
		t.r.quota.recordPassages(err)
		if isTooLarge(err) {
			t.patient = true
			return nil, err
		}
		if pipeline.ReasonOf(err) != ReasonRateLimited {
			return vectors, err
		}
		pause, asked := service.RetryAfter(err)
		if !asked {
			pause = backoff.EqualJitter(rateLimitBackoff.Delay(failures))
		}
		waited += pause
		if waited > maxWait {
			t.r.limits.recordRateLimited(len(texts), time.Now())
			return nil, err
		}

		if asked {
			t.r.quota.pausePassages(min(pause, maxYield))
		}
		if err := ctxtime.Sleep(ctx, pause); err != nil {
			return nil, err
		}
	}
}

// checkHealth is called after a rejection. A nil error means that the service embeds other texts.
// changed reports that this required another request variant.
func (r *Remote) checkHealth(ctx context.Context, refusal error) (changed bool, err error) {
	if !service.MayBeTransient(refusal) && r.outage.SucceededSince(time.Now().Add(-healthyWindow)) {
		return false, nil
	}
	variant := r.currentVariant()
	if err = r.sendProbe(ctx, variant); err == nil {
		return false, nil
	}
	if r.negotiateVariant(ctx, variant, err) {
		return true, nil
	}
	return false, err
}

// sendProbe embeds a short text. A success ends an outage.
func (r *Remote) sendProbe(ctx context.Context, f requestVariant) error {
	err := r.tryVariant(ctx, f)
	if err == nil {
		r.outage.RecordSuccess()
	}
	return err
}

// tryVariant embeds a short text, and leaves the service's availability as it is.
func (r *Remote) tryVariant(ctx context.Context, f requestVariant) error {
	_, err := r.call(ctx, []string{probeText}, passage, f, r.limits.timeout(1, passage, r.config.Timeout))
	return err
}

// probe checks whether the service has recovered.
func (r *Remote) probe(ctx context.Context) error {
	variant := r.currentVariant()
	err := r.sendProbe(ctx, variant)
	if r.crashesOnBase64(ctx, variant, err) {
		variant.encoding = encodingFloat
		r.setVariant(variant)
		err = r.sendProbe(ctx, variant)
	}

	if err != nil && r.negotiateVariant(ctx, variant, err) {
		return nil
	}
	return err
}

// estimateTokens approximates the token count of a text.
func estimateTokens(text string) int {
	ascii, others := 0, 0
	for _, c := range text {
		if c < utf8.RuneSelf {
			ascii++
		} else {
			others++
		}
	}
	return ascii/4 + others
}

// split cuts a text into n parts of about the same length, or fewer.
func split(text string, n int) []string {
	if n <= 1 {
		return []string{text}
	}
	first, rest := cutAt(text, len(text)/n)
	if isBlank(first) || isBlank(rest) {
		return []string{text}
	}
	return append([]string{first}, split(rest, n-1)...)
}

func halves(text string) (first, second string) { return cutAt(text, len(text)/2) }

// cutAt splits before the word that contains byte i, or inside it if it is long.
func cutAt(text string, i int) (first, second string) {
	const word = 64
	for !utf8.RuneStart(text[i]) {
		i--
	}
	for at := i; at > 0 && at > i-word; {
		c, size := utf8.DecodeLastRuneInString(text[:at])
		if unicode.IsSpace(c) {
			return text[:at], text[at:]
		}
		at -= size
	}
	return text[:i], text[i:]
}
