package node

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/llm"
)

// BreakerConfig configures the circuit breaker and the concurrency limit of a service.
type BreakerConfig struct {
	// Failures in a row open the breaker for Pause. Successes in a row close it again.
	Failures  int           `yaml:"failures"`
	Pause     time.Duration `yaml:"pause"`
	Successes int           `yaml:"successes"`
	// AtOnce limits the concurrent calls of an operation; others wait for up to Wait.
	// Default: no limit.
	AtOnce int           `yaml:"concurrency"`
	Wait   time.Duration `yaml:"wait"`
}

func (c *Completed) checkBreakers() error {
	for _, name := range slices.Sorted(maps.Keys(c.Breakers)) {
		service, operation, one := strings.Cut(name, ":")
		if !slices.Contains(breaker.Services(), service) || one && operation == "" {
			return configErrorf("breakers: %q must be one of %s, optionally followed by :OPERATION",
				name, strings.Join(breaker.Services(), ", "))
		}
		if b := c.Breakers[name]; b.Failures < 0 || b.Pause < 0 || b.Successes < 0 || b.AtOnce < 0 || b.Wait < 0 {
			return configErrorf("breakers.%s: values must not be negative", name)
		}
	}
	return nil
}

// startBreakers creates the circuit breakers for all external services.
func (n *Node) startBreakers(context.Context) error {
	numbers := make(map[string]breaker.Settings, len(n.cfg.Breakers)+1)
	for name, b := range n.cfg.Breakers {
		numbers[name] = breaker.Settings(b)
	}
	const answers = breaker.ExternalAPI + ":" + llm.Operation
	numbers[answers] = n.cfg.Answers.breakerSettings(numbers[answers])
	n.breakers = breaker.New(breaker.Config{Settings: numbers, Logger: n.log, Trace: traceCall})
	n.push("breakers", func(context.Context) error { n.breakers.Close(); return nil })
	return n.metrics.Breakers(n.breakers.States)
}
