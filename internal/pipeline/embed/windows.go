package embed

const (
	// WindowTokens is the length of a passage's windows, and windowStride the
	// distance of their beginnings. On paraphrased questions about passages of
	// some 150 words nDCG@10 was 0.69 without windows, 0.76 with windows of 64
	// side by side, 0.80 with this overlap and 0.82 with 48/32, which costs 45 %
	// more vectors. Beginning windows at words made no difference.
	WindowTokens = 64
	windowStride = 48
	// maxWindows bounds the vectors of one passage. A chunk of 150 words has about
	// four windows; text made of one-byte tokens had 75, and 21 bytes of vectors
	// per byte of text. Above the bound the windows are spread over the passage.
	maxWindows = 16
)

// window is a stretch of a passage's tokens: From ≤ i < To.
type window struct{ From, To int }

// windows cuts n tokens into windows of [WindowTokens]; the last ends with the text.
func windows(n int) []window {
	if n > WindowTokens+(maxWindows-1)*windowStride {
		return spread(n)
	}
	var out []window
	start := 0
	for ; start+WindowTokens < n; start += windowStride {
		out = append(out, window{start, start + WindowTokens})
	}
	return append(out, window{max(0, n-WindowTokens), n})
}

// spread cuts n tokens into [maxWindows] windows at even distances.
func spread(n int) []window {
	out := make([]window, maxWindows)
	for i := range out {
		start := i * (n - WindowTokens) / (maxWindows - 1)
		out[i] = window{start, start + WindowTokens}
	}
	return out
}
