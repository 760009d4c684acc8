package answer

// Usage counts the tokens of all calls for one answer.
type Usage struct {
	Input, Output int64
	Estimated     bool  // some call did not report its tokens
	Allowance     int64 // beyond which no optional call is made; 0: no limit
}

func estimateTokens(bytes int) int { return (bytes + 3) / 4 }

// add counts a call. Services report usage last, so one that was broken off is estimated. It accepts nil.
func (u *Usage) add(got outcome, sentTokens, readBytes, maxTokens int) {
	if u == nil || !got.accepted {
		return
	}
	if got.input <= 0 && got.output <= 0 {
		got.input, u.Estimated = sentTokens, true
		got.output = min(estimateTokens(readBytes+got.reasoning.textBytes()+got.calls.bytes), maxTokens)
	}
	const plausible = 1 << 24
	u.Input += int64(min(max(got.input, 0), plausible))
	u.Output += int64(min(max(got.output, 0), plausible))
}

func (u *Usage) allows(tokens int) bool {
	return u.Allowance == 0 || u.Input+u.Output+int64(tokens) <= u.Allowance
}
