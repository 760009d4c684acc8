package tenant

import (
	"cmp"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
)

// PublicKeyPrefix starts every public key. The tenant and the key's id follow, and there is no secret.
const PublicKeyPrefix = "grnp_"

// PublicKey holds the restrictions of an [APIKey] that is published in web pages. Values are immutable.
type PublicKey struct {
	KnowledgeBase string `json:"knowledge_base"`
	// Filter never changes, so that no restore or lost write can widen it.
	Filter string       `json:"filter,omitempty"`
	Limits PublicLimits `json:"limits"`
}

// PublicLimits are the settings of a public key that can change.
type PublicLimits struct {
	Origins        []string `json:"origins,omitempty"`          // empty: any
	CallsPerMinute int32    `json:"calls_per_minute,omitempty"` // see [PublicLimits.VisitorRate]
	AnswersPerDay  int32    `json:"answers_per_day,omitempty"`  // 0: chat is off
}

// VisitorRate returns how many calls each visitor may make in a minute.
func (l PublicLimits) VisitorRate() int32 { return cmp.Or(l.CallsPerMinute, 60) }

// PublicKeyText returns the text of the tenant's public key with this id.
func (t *Tenant) PublicKeyText(id string) string { return PublicKeyPrefix + t.id + "_" + id }

// CreatePublicKey decides a new key, which has Public set. Unlike for other keys, the knowledge base must exist.
func (t *Tenant) CreatePublicKey(giver []Grant, k APIKey) ([]kb.Event, error) {
	id := k.Public.KnowledgeBase
	if !t.Lists(id) {
		return nil, apierror.Errorf(apierror.CodeNotFound, apierror.ReasonKnowledgeBaseNotFound,
			"knowledge base %q does not exist", id).With("knowledge_base", id)
	}
	k.Grants = []Grant{{Role: RoleViewer, KnowledgeBase: id}}
	return t.CreateKey(giver, k, k.Created)
}

// UpdatePublicKey decides to change the limits that an update mask names.
func (t *Tenant) UpdatePublicKey(id string, patch PublicLimits, mask []string) ([]kb.Event, error) {
	k, _ := t.Key(id)
	if k.Public == nil {
		return nil, apierror.Errorf(apierror.CodeNotFound, apierror.ReasonKeyNotFound, "public key %q does not exist",
			id).With("api_key", id)
	}
	next := *k.Public
	for _, path := range mask {
		switch path {
		case "allowed_origins":
			next.Limits.Origins = patch.Origins
		case "calls_per_minute":
			next.Limits.CallsPerMinute = patch.CallsPerMinute
		case "answers_per_day":
			next.Limits.AnswersPerDay = patch.AnswersPerDay
		default:
			return nil, apierror.InvalidField("update_mask",
				"can name only allowed_origins, calls_per_minute and answers_per_day")
		}
	}
	if len(mask) == 0 {
		return nil, apierror.InvalidField("update_mask", "must name a limit")
	}
	k.Public = &next
	return []kb.Event{&KeyUpdated{Key: k}}, nil
}

// dropPublicKeys removes the public keys of a deleted knowledge base. A later one of the same name must not be public.
func (t *Tenant) dropPublicKeys(base string) {
	t.keys = slices.DeleteFunc(t.keys, func(k APIKey) bool { return k.Public != nil && k.Public.KnowledgeBase == base })
}

// The kinds of the meters of public keys.
const (
	MeterVisitorCalls Meter = "visitor-calls"
	MeterChatBudget   Meter = "chat-budget"
)

const (
	// visitorParts limits one visitor to 1/visitorParts of a tenant's calls and of a key's chat budget.
	visitorParts = 5
	// visitorBuckets bounds the stored counters of a key. Visitors whose addresses hash alike share a counter.
	visitorBuckets = 256
)

func visitorShare(limit int64) int64 {
	if limit >= settings.Unlimited {
		return limit
	}
	return (limit + visitorParts - 1) / visitorParts
}

// ChatBudgetMeters returns the meters of one answer: the visitor's, and the key's. Both are durable, since a tenant
// does not stay in memory for a day.
func ChatBudgetMeters(keyID, visitor string) (own, shared Meter) {
	shared = MeterChatBudget.Of(keyID)
	return shared.Of(strconv.Itoa(int(crc32.ChecksumIEEE([]byte(visitor)) % visitorBuckets))), shared
}

// MeterLimit returns a meter's limit in one window, before any burst.
func (t *Tenant) MeterLimit(m Meter) int64 {
	name, isBudget := strings.CutPrefix(string(m), string(MeterChatBudget)+"/")
	if !isBudget {
		return m.Base(t.Limits())
	}
	id, _, isVisitor := strings.Cut(name, "/")
	switch k, _ := t.Key(id); {
	case k.Public == nil:
		return 0
	case isVisitor:
		return visitorShare(int64(k.Public.Limits.AnswersPerDay))
	default:
		return int64(k.Public.Limits.AnswersPerDay)
	}
}
