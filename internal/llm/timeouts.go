package llm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"granary.dev/granary/internal/lazyregexp"
)

// timeouts are the defaults of the time limits in [Config].
type timeouts struct{ total, idle, rewrite, research time.Duration }

// LongestDefaultTimeout is the default [Config.Timeout] of a local model.
const LongestDefaultTimeout = time.Hour

var (
	hostedTimeouts = timeouts{
		total:    5 * time.Minute,
		idle:     time.Minute,
		rewrite:  20 * time.Second,
		research: 2 * time.Minute,
	}

	// On two cores, a small model reads 5 to 10 tokens a second, and sends nothing meanwhile. A prompt of 24 KiB then
	// takes up to 25 minutes, and that of a rewrite up to two.
	localTimeouts = timeouts{
		total:    LongestDefaultTimeout,
		idle:     30 * time.Minute,
		rewrite:  3 * time.Minute,
		research: 30 * time.Minute,
	}
)

func (c *Config) defaultTimeouts() {
	defaults := hostedTimeouts
	if c.isLocal {
		defaults = localTimeouts
	}

	// A model that may read for long is no reason to wait as long for a rate limit.
	c.retryTime = cmp.Or(c.IdleTimeout, hostedTimeouts.idle)

	c.Timeout = cmp.Or(c.Timeout, defaults.total)
	c.IdleTimeout = cmp.Or(c.IdleTimeout, defaults.idle)
	c.RewriteTimeout = cmp.Or(c.RewriteTimeout, defaults.rewrite)
	c.ResearchTimeout = cmp.Or(c.ResearchTimeout, defaults.research)
}

var (
	privateName = lazyregexp.New(`^[^.]+$|\.(localhost|local|lan|internal|svc|home\.arpa|ts\.net)$`)
	// hostedModel matches the models that only their vendors run. At a private address, a proxy stands before them.
	hostedModel = lazyregexp.New(`(?i)(^|[/.])(gpt-\d|o\d|claude-|gemini-)`)
	// sharedAddresses are those of RFC 6598, which VPNs such as Tailscale use.
	sharedAddresses = netip.MustParsePrefix("100.64.0.0/10")
)

// runsLocally guesses whether the model at host runs on its user's own hardware, which may be a CPU.
func (c Config) runsLocally(host string) bool {
	host = strings.TrimSuffix(strings.ToLower(host), ".")
	if c.Provider == Ollama {
		return host != "ollama.com"
	}
	if hostedModel.MatchString(c.Model) {
		return false
	}

	if ip, err := netip.ParseAddr(host); err == nil {
		return !ip.IsGlobalUnicast() || ip.IsPrivate() || sharedAddresses.Contains(ip)
	}
	return privateName.MatchString(host)
}

// IsLocal reports whether the model seems to run on its user's own hardware, and so may be very slow.
func (c *Client) IsLocal() bool { return c.Config.isLocal }

var (
	// ErrIdleTimeout cancels a request whose response has stalled.
	ErrIdleTimeout = fmt.Errorf("the LLM stream hit the idle timeout: %w", context.DeadlineExceeded)

	errTotalTimeout = fmt.Errorf("the LLM call hit its timeout: %w", context.DeadlineExceeded)
)

// adviseOnTimeout names the setting whose time limit has ended a call. It returns other errors as they are.
func (c *Client) adviseOnTimeout(err error) error {
	const advice = "If it is only slow, lower %s.max_prompt_bytes, or raise answers.%s on the server."

	switch {
	case errors.Is(err, ErrIdleTimeout):
		return c.service.Error("TIMEOUT", ErrIdleTimeout, "timed out: it sent nothing for %v. "+advice,
			c.Config.IdleTimeout, c.service.Settings, "idle_timeout")
	case errors.Is(err, errTotalTimeout):
		return c.service.Error("TIMEOUT", errTotalTimeout, "timed out: it did not finish within %v. "+advice,
			c.Config.Timeout, c.service.Settings, "timeout")
	}
	return err
}
