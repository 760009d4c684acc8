package embed

import (
	"context"
	"math/rand/v2"
	"time"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/service"
)

const (
	// A text that is refused with this many words or fewer is not refused for its length.
	fewWords = 48
	// A service that embedded something this recently is not what is wrong.
	recently = time.Minute
	// How long a call bears that the service limits the rate, before its document waits.
	rateWait  = 5 * time.Second
	firstWait = 250 * time.Millisecond

	probeText = "hello"
)

// embed returns the vectors of each text: several for one that had to be cut, none for one
// that the service refuses. With an error, the result is a prefix.
func (r *Remote) embed(ctx context.Context, texts []string) ([][][]float32, error) {
	if len(texts) == 0 {
		return nil, ctx.Err()
	}
	if away := r.outage.State(); away.Err != nil {
		return nil, away.Err
	}
	var parts []string
	counts := make([]int, len(texts))
	for i, text := range texts {
		cut := split(text, r.pace.parts(length(text)))
		counts[i], parts = len(cut), append(parts, cut...)
	}
	got, _, err := (&trial{r: r}).ask(ctx, parts)
	if err != nil && ctx.Err() == nil {
		r.outage.Away(err)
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

// trial finds out why a request is refused: because the service refuses everything, because
// there are too many texts in it, or because of one of them. Messages do not tell; each
// service has its own.
type trial struct {
	r       *Remote
	works   bool // the service embeds other texts
	sure    bool // and did so after it refused one of these
	cutting bool
}

// ask embeds texts; alone tells that one of them was refused by itself.
func (t *trial) ask(ctx context.Context, texts []string) (out [][][]float32, alone bool, err error) {
	vectors, err := t.r.patiently(ctx, texts)
	if refused(err) {
		again, down := t.again(ctx, err)
		if down != nil {
			return nil, false, down
		}
		if again {
			vectors, err = t.r.patiently(ctx, texts)
		}
	}
	switch {
	case err == nil:
		for i := range vectors {
			out = append(out, vectors[i:i+1])
		}
		return out, false, nil
	case !refused(err):
		return nil, false, err
	case len(texts) == 1:
		out, err = t.cut(ctx, texts[0])
		return out, true, err
	}
	half := (len(texts) + 1) / 2
	out, alone, err = t.ask(ctx, texts[:half])
	if err != nil {
		return out, alone, err
	}
	rest, also, err := t.ask(ctx, texts[half:])
	if alone = alone || also; err == nil && !alone && !t.cutting {
		t.r.pace.takes(half, time.Now())
	}
	return append(out, rest...), alone, err
}

// again reports whether a refused request is worth repeating as it is. The error is that of a
// service which refuses everything.
func (t *trial) again(ctx context.Context, refusal error) (bool, error) {
	changed := false
	if !t.works {
		var err error
		if changed, err = t.r.answers(ctx, refusal); err != nil {
			return false, err
		}
		t.works = true
	}
	return changed || mayPass(refusal), nil
}

// cut embeds a text that was refused in two parts. A short one is given up, if the service
// embeds others.
func (t *trial) cut(ctx context.Context, text string) ([][][]float32, error) {
	words := length(text)
	if words <= fewWords {
		if !t.sure {
			if err := t.r.try(ctx, t.r.wanted()); err != nil {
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
	parts, _, err := t.ask(ctx, []string{first, second})
	if err != nil {
		return nil, err
	}
	if len(parts[0]) == 1 && len(parts[1]) == 1 {
		t.r.pace.tooLong(words)
	}
	return [][][]float32{append(parts[0][:len(parts[0]):len(parts[0])], parts[1]...)}, nil
}

// patiently embeds passages and bears for a moment that the service limits the rate.
func (r *Remote) patiently(ctx context.Context, texts []string) ([][]float32, error) {
	waited := time.Duration(0)
	for wait := firstWait; ; wait *= 2 {
		vectors, err := r.request(ctx, texts, passage)
		if pipeline.ReasonOf(err) != ReasonRateLimited {
			return vectors, err
		}
		pause, asked := service.RetryAfter(err)
		if !asked {
			pause = wait/2 + rand.N(wait/2)
		}
		if waited += pause; waited > rateWait {
			return nil, err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// answers is asked when the service refused a request. Without an error the service embeds
// other texts; changed tells that it had to be asked in another form for that.
func (r *Remote) answers(ctx context.Context, refusal error) (changed bool, err error) {
	if !mayPass(refusal) && r.outage.WorkedSince(time.Now().Add(-recently)) {
		return false, nil
	}
	if err = r.try(ctx, r.wanted()); err == nil {
		return false, nil
	}
	if r.adapt(ctx, err) {
		return true, nil
	}
	return false, err
}

// adapt looks for a form in which the service answers, after err.
func (r *Remote) adapt(ctx context.Context, err error) bool {
	f := r.wanted()
	for range 2 {
		switch {
		case pipeline.ReasonOf(err) == ReasonWrongDims && !f.shorten:
			f.shorten = true
		case refused(err) && !f.plain:
			f.plain = true
		default:
			return false
		}
		if err = r.try(ctx, f); err == nil {
			r.mu.Lock()
			r.form = f
			r.mu.Unlock()
			return true
		}
	}
	return false
}

// try embeds a short text.
func (r *Remote) try(ctx context.Context, f form) error {
	_, err := r.call(ctx, []string{probeText}, passage, f, r.pace.timeout(1, passage, r.config.Timeout))
	if err == nil {
		r.outage.Works()
	}
	return err
}

// probe asks whether the service is back.
func (r *Remote) probe(ctx context.Context) error {
	err := r.try(ctx, r.wanted())
	if err != nil && r.adapt(ctx, err) {
		return nil
	}
	return err
}

// length estimates the tokens of a text, of which models take so many.
func length(text string) int {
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

// cutAt cuts before the word that goes on at byte i, or within it if it is long.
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
