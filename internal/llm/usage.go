package llm

import (
	"cmp"
	"math"
)

// Usage counts the tokens of all calls for one answer.
type Usage struct {
	Input, Output int64
	Estimated     bool  // some call did not report its tokens
	Allowance     int64 // beyond which no optional call is made; 0: no limit
}

const usualBytesPerToken = 4

func estimateTokens(bytes int) int { return (bytes + usualBytesPerToken - 1) / usualBytesPerToken }

// usageOf returns the tokens of one call. Services report them last, so those of a call that was broken off are
// estimated.
func usageOf(got outcome, sentTokens, readBytes, maxTokens int) Usage {
	estimated := got.output <= 0 && (got.input <= 0 || got.finish == "")
	if estimated {
		got.input = cmp.Or(max(got.input, 0), sentTokens) // the Messages API reports it first
		got.output = min(estimateTokens(readBytes+got.reasoning.textBytes()+got.calls.bytes), maxTokens)
	}

	const plausible = 1 << 24
	return Usage{
		Input:     int64(min(max(got.input, 0), plausible)),
		Output:    int64(min(max(got.output, 0), plausible)),
		Estimated: estimated,
	}
}

// add counts a call. u may be nil.
func (u *Usage) add(call Usage) {
	if u != nil {
		u.Input += call.Input
		u.Output += call.Output
		u.Estimated = u.Estimated || call.Estimated
	}
}

// Allows reports whether so many more tokens stay within the allowance.
func (u *Usage) Allows(tokens int) bool {
	return u.Allowance == 0 || u.Input+u.Output+int64(tokens) <= u.Allowance
}

// Left returns the rest of the allowance, which may be negative.
func (u *Usage) Left() int {
	if u.Allowance == 0 {
		return math.MaxInt32
	}
	return int(min(u.Allowance-u.Input-u.Output, math.MaxInt32))
}
