package llm

import (
	"cmp"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
)

// thinkingMaxTokens replaces [DefaultMaxTokens] for a model that thinks, because its thoughts count as output. Other
// models do not get it, since some services charge the whole limit to the account's rate limit.
const thinkingMaxTokens = 16384

// thinkingModel matches families whose models may think by default. Any other model shows it in its first reply.
var thinkingModel = lazyregexp.New(`(?i)(^|[/.])(gpt-([5-9]|oss)|o\d|claude-|gemini-)`)

// mayThink reports whether the settings suggest a model that thinks.
func (c Config) mayThink() bool {
	if c.ReasoningEffort != "" {
		return c.ReasoningEffort != "none"
	}
	return thinkingModel.MatchString(c.Model)
}

// OutputLimit returns the most output tokens that a [Request.MaxTokens] results in.
func (c *Client) OutputLimit(wanted int) int {
	limit := c.Config.MaxTokens
	if c.Config.mayRaiseRoom && c.needsRoom.Load() {
		limit = thinkingMaxTokens
	}

	if wanted > 0 {
		return min(wanted, limit)
	}
	return limit
}

// affordableLimit lowers the output limit of a request to what its allowance leaves, but not below its minimum.
func (c *Client) affordableLimit(req Request) int {
	limit := c.OutputLimit(req.MaxTokens)
	if req.Usage == nil || req.Usage.Allowance == 0 {
		return limit
	}
	return min(limit, max(req.Usage.Left()-req.EstimateTokens(), c.minTokens(req)))
}

func (c *Client) minTokens(req Request) int { return cmp.Or(req.MinTokens, c.Config.MaxTokens) }

// noteThinking learns from a reply whether the model thinks.
func (c *Client) noteThinking(got outcome, text string) {
	const (
		emptyTagsBytes = 32  // a model whose thinking is off may still write the tags
		framingTokens  = 100 // around the text and the tool calls
	)

	answer := withoutReasoning(text)
	hasThought := got.thought || got.reasoning.textBytes() > 0 || len(text)-len(answer) > emptyTagsBytes
	if hasThought {
		c.thinks.Store(true)
	}

	// Some services hide the thoughts. No text has more tokens than bytes.
	hasHiddenOutput := got.output > len(text)+got.calls.bytes+framingTokens
	endedUnheard := got.truncated && got.maxTokens >= c.Config.MaxTokens && strings.TrimSpace(answer) == ""
	if hasThought || hasHiddenOutput || endedUnheard {
		c.needsRoom.Store(true)
	}
}

// canThinkLess reports whether the effort "low" is less than the model's usual one. Sent to a model that has not been
// seen to think, it could switch thinking on.
func (c *Client) canThinkLess() bool {
	switch c.Config.ReasoningEffort {
	case "":
		return c.thinks.Load()
	case "none", "minimal", "low":
		return false
	}
	return true
}
