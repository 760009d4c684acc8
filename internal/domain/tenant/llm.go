package tenant

import (
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
)

// LLM is a tenant's own language model. A zero limit or effort means the default.
type LLM struct {
	Provider        string    `json:"provider"`
	URL             string    `json:"url"` // never empty, so that a changed default cannot redirect the key
	Model           string    `json:"model"`
	Key             Secret    `json:"key,omitempty"`
	MaxTokens       int       `json:"max_tokens,omitempty"`
	MaxPromptBytes  int       `json:"max_prompt_bytes,omitempty"`
	MaxImages       int       `json:"max_images,omitempty"`
	ReasoningEffort string    `json:"reasoning_effort,omitempty"`
	Updated         time.Time `json:"updated"`
}

// isSame reports whether other, which may be nil, results from the same change as l.
func (l *LLM) isSame(other *LLM) bool { return other != nil && l.Updated.Equal(other.Updated) }

// Events of a tenant's LLM.
type (
	// LLMSet connects an LLM, or replaces the connected one.
	LLMSet struct {
		LLM LLM `json:"llm"`
	}
	// LLMRemoved disconnects the LLM.
	LLMRemoved struct {
		At time.Time `json:"at"`
	}
)

// Type implements [kb.Event].
func (*LLMSet) Type() string { return "tenant.llm_set" }

// Type implements [kb.Event].
func (*LLMRemoved) Type() string { return "tenant.llm_removed" }

// LLM returns the tenant's own LLM, or nil if it has none. The caller must not change it.
func (t *Tenant) LLM() *LLM { return t.llm }

// WithLLMKey returns settings with the given key, or with the stored one if key is nil. The stored key never goes
// to another URL: an admin could otherwise read it at a server of their own.
func (t *Tenant) WithLLMKey(llm LLM, key *string) (LLM, error) {
	switch {
	case key != nil:
		llm.Key = Secret(*key)
	case t.llm == nil || t.llm.Key == "":
		llm.Key = ""
	case t.llm.URL == llm.URL:
		llm.Key = t.llm.Key
	default:
		return LLM{}, apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonLLMKeyRequired,
			"the stored API key is not sent to another URL; enter the key again, or an empty one if none is needed")
	}
	return llm, nil
}

// SetLLM decides to connect an LLM. key is as for [Tenant.WithLLMKey].
func (t *Tenant) SetLLM(llm LLM, key *string, now time.Time) ([]kb.Event, error) {
	llm, err := t.WithLLMKey(llm, key)
	if err != nil {
		return nil, err
	}

	llm.Updated = now
	return []kb.Event{&LLMSet{LLM: llm}}, nil
}

// DeleteLLM decides to disconnect the LLM. It returns no events if there is none.
func (t *Tenant) DeleteLLM(now time.Time) []kb.Event {
	if t.llm == nil {
		return nil
	}
	return []kb.Event{&LLMRemoved{At: now}}
}

func (t *Tenant) applyLLM(e kb.Event) bool {
	switch e := e.(type) {
	case *LLMSet:
		t.llm = new(e.LLM)
	case *LLMRemoved:
		t.llm = nil
	default:
		return false
	}
	return true
}

// missedLLMChange returns the last of the missed events that replaced or removed the LLM that t still has. Without
// it, a restored tenant would send its documents to a provider that it has left.
func (t *Tenant) missedLLMChange(missed []kb.Event) []kb.Event {
	var last kb.Event
	var changed time.Time
	for _, event := range missed {
		switch e := event.(type) {
		case *LLMSet:
			last = e
			changed = e.LLM.Updated
		case *LLMRemoved:
			last = e
			changed = e.At
		}
	}

	if t.llm == nil || !t.llm.Updated.Before(changed) {
		return nil
	}
	return []kb.Event{last}
}
