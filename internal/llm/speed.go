package llm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// Speed is how many tokens of a prompt a model reads in a second. It is 0 if that is unknown.
type Speed float64

// Sizes of the prompts that measure the speed, in words. A slow model must read the first within seconds, and for a
// fast one only the last outweighs the cost of a call.
const (
	minProbeWords = 16
	maxProbeWords = 1024
	probeGrowth   = 4
)

// enoughProbeTime ends the probes. It is above the delay of a proxy, which is no sign of a slow reader.
const enoughProbeTime = 2 * time.Second

// MeasureSpeed times a local model on growing prompts. It does not call a hosted one. It fails only if the model does
// not respond in time, since a real question explains other errors better.
func (c *Client) MeasureSpeed(ctx context.Context) (speed Speed, err error) {
	for words := minProbeWords; c.IsLocal() && words <= maxProbeWords; {
		var used Usage
		began := time.Now()
		reply, err := c.Complete(ctx, Request{Messages: speedProbe(words), MaxTokens: 1, Usage: &used, Once: true})

		isFirst := speed == 0
		if isFirst && errors.Is(err, context.DeadlineExceeded) {
			return 0, c.service.Error("TIMEOUT", context.DeadlineExceeded,
				"timed out on a prompt of a few words. If it is still loading, or busy, test it again later.")
		}
		if err != nil {
			break
		}

		tokens := int(used.Input)
		if used.Estimated || tokens == 0 {
			tokens = words
		}
		took := max(cmp.Or(reply.readingTime, time.Since(began)), time.Millisecond)
		speed = Speed(float64(tokens) / took.Seconds())

		mayIncludeLoading := isFirst && reply.readingTime == 0
		if took < enoughProbeTime {
			words *= probeGrowth
		} else if !mayIncludeLoading {
			break
		}
	}
	return speed, nil
}

// speedProbe returns a prompt that no cache has. Each of its words is one token.
func speedProbe(words int) []Message {
	vocabulary := strings.Fields(
		"time year day house water road book tree city light stone river door paper music field",
	)

	text := make([]string, words)
	for i := range text {
		text[i] = vocabulary[rand.IntN(len(vocabulary))]
	}
	return NewMessages(strings.Join(text, " "), "Say OK.")
}

// ReadingTime returns how long the model needs for the instructions and a prompt of so many bytes.
func (s Speed) ReadingTime(promptBytes int) time.Duration {
	const rulesTokens = 500
	if s == 0 {
		return 0
	}

	seconds := float64(rulesTokens+estimateTokens(promptBytes)) / float64(s)
	return time.Duration(seconds * float64(time.Second)).Round(time.Second)
}

// AllowsChecks reports whether a short answer and a tool call can end before ctx does. If not, they must not begin,
// because a local server goes on with an abandoned prompt.
func (s Speed) AllowsChecks(ctx context.Context) bool {
	const calls = 3
	deadline, ok := ctx.Deadline()
	return !ok || calls*s.ReadingTime(0) < time.Until(deadline)
}

// RecommendedPrompt returns the largest usual [Config.MaxPrompt] that the model reads within a minute, or 0 if its
// speed is unknown.
func (s Speed) RecommendedPrompt() int {
	const smallest = 4 << 10 // a smaller prompt holds hardly two passages
	if s == 0 {
		return 0
	}

	for _, size := range []int{24 << 10, 16 << 10, 8 << 10} {
		if s.ReadingTime(size) <= time.Minute {
			return size
		}
	}
	return smallest
}

// Advice says how long a prompt of maxPrompt bytes takes, and which size to set. It is "" if the speed is unknown.
func (s Speed) Advice(maxPrompt int) string {
	const fast = 2000 // above it, the probes mostly measure the cost of a call
	if s == 0 {
		return ""
	}

	text := fmt.Sprintf("It reads more than %d tokens a second.", fast)
	if s <= fast {
		text = fmt.Sprintf("It reads about %.0f tokens a second, so a full prompt of %d bytes takes %v.",
			s, maxPrompt, s.ReadingTime(maxPrompt))
	}

	switch best := s.RecommendedPrompt(); {
	case best > maxPrompt:
		return text + fmt.Sprintf(" For more complete answers, set max_prompt_bytes to %d.", best)
	case best < maxPrompt && s.ReadingTime(maxPrompt) > time.Minute:
		return text + fmt.Sprintf(" For faster but less complete answers, set max_prompt_bytes to %d.", best)
	}
	return text + fmt.Sprintf(" Keep max_prompt_bytes at %d.", maxPrompt)
}
