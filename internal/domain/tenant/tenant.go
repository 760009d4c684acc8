package tenant

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
)

// Tenant is the state of a tenant: the fold of its events. Not safe for concurrent use.
type Tenant struct {
	id        string
	tier      settings.Tier // default, unless an operator sets another
	lifecycle lifecycle
	config    settings.Config
	version   int64
	revision  int64
	erased    int64     // revision of the last erasure; earlier events belong to a previous tenant
	since     time.Time // time of that erasure; zero if the name was never reused
	kbs       []KBEntry // sorted by id; most tenants have few, so a map would be mostly empty

	keys       []APIKey    // by id
	bindings   []Binding   // by subject and scope
	workspaces []Workspace // by id
	webhooks   []Webhook   // by id
	groups     directory
	members    Members
	sso        SSO
	scim       SCIM
	addresses  Addresses
	accounts   accountNames
	llm        *LLM // nil: the server's LLM answers

	conversationDays *int32 // nil: the default; never changed in place
	review           ReviewSettings

	tombstones    []KBEntry      // recently unregistered entries, for pagination; not in snapshots
	deletingFiles []DeletingFile // files that are being deleted
	filesDue      time.Time      // earliest time at which a file may expire
}

// maxTombstones is the number of unregistered entries whose list position is kept.
const maxTombstones = 1000

// KBEntry is a knowledge base in its tenant's list.
type KBEntry struct {
	ID          string    `json:"id"`
	UID         string    `json:"uid"`
	DisplayName string    `json:"display_name,omitempty"`
	Workspace   string    `json:"workspace,omitempty"` // "": DefaultWorkspace
	Created     time.Time `json:"created"`
	CreatedBy   string    `json:"created_by,omitempty"` // "" if unknown
}

// New returns the empty state of a tenant.
func New(id string, tier settings.Tier) *Tenant { return (&Tenant{id: id, tier: tier}).attachParts() }

// attachParts lets the parts of a new tenant reach each other.
func (t *Tenant) attachParts() *Tenant {
	t.members.owner = t
	t.sso.owner = t
	t.scim.owner = t
	t.addresses.owner = t
	return t
}

// ID is the tenant's id.
func (t *Tenant) ID() string { return t.id }

// Tier is the tenant's subscription.
func (t *Tenant) Tier() settings.Tier { return cmp.Or(t.lifecycle.Tier, t.tier) }

// Config is the tenant's default configuration.
func (t *Tenant) Config() settings.Config { return t.config }

// ConfigVersion rises with each change of the default configuration; 0 = never set.
func (t *Tenant) ConfigVersion() int64 { return t.version }

// Revision is the sequence number of the last applied event.
func (t *Tenant) Revision() int64 { return t.revision }

// Known reports whether the tenant has any events since its last erasure.
func (t *Tenant) Known() bool { return t.revision > t.erased }

// Etag changes with the default configuration and with all that operators set.
func (t *Tenant) Etag() string { return fmt.Sprintf("%s-%d-%d", t.id, t.version, t.lifecycle.Version) }

// Limits returns the tier's limits with the operator's overrides applied. An unknown tier gets the
// smallest limits.
func (t *Tenant) Limits() settings.Limits {
	l, ok := settings.LimitsOf(t.Tier())
	if !ok {
		l, _ = settings.LimitsOf(settings.TierStarter)
	}
	return l.Override(t.lifecycle.Overrides)
}

// Configure decides a new default configuration.
func (t *Tenant) Configure(etag string, c settings.Config) ([]kb.Event, error) {
	if err := kb.CheckEtag(etag, t.Etag()); err != nil {
		return nil, err
	}
	return []kb.Event{&Configured{Config: c, Version: t.version + 1}}, nil
}

// Register decides the listing of a knowledge base; no events when it is listed like this already. Only the first
// request for an incarnation names its creator.
func (t *Tenant) Register(e KBEntry) []kb.Event {
	if at, listed := t.find(e.ID); listed && t.kbs[at].UID == e.UID {
		old := t.kbs[at]
		e.CreatedBy = cmp.Or(old.CreatedBy, e.CreatedBy)

		isInPlace := kb.WorkspaceOr(old.Workspace) == kb.WorkspaceOr(e.Workspace)
		if isInPlace && old.DisplayName == e.DisplayName && old.CreatedBy == e.CreatedBy {
			return nil
		}
	}
	return append(t.ClaimName(e), new(KBRegistered(e)))
}

// Unregister decides the end of a listing; no events when it is not listed.
func (t *Tenant) Unregister(id, uid string) []kb.Event {
	if at, listed := t.find(id); !listed || t.kbs[at].UID != uid || uid == "" {
		return nil
	}
	return append(t.dropConnectorGroups(id), &KBUnregistered{ID: id, UID: uid})
}

// List returns up to limit entries with id > after, by id, and whether more follow.
func (t *Tenant) List(after string, limit int) (page []KBEntry, more bool) {
	return t.ListWhere(after, limit, func(KBEntry) bool { return true })
}

// ListWhere is [Tenant.List] filtered by keep.
func (t *Tenant) ListWhere(after string, limit int, keep func(KBEntry) bool) (page []KBEntry, more bool) {
	at, found := t.find(after)
	if found {
		at++
	}
	return firstMatches(t.kbs[at:], limit, keep)
}

// firstMatches returns up to limit entries that match keep, and whether more follow.
func firstMatches(all []KBEntry, limit int, keep func(KBEntry) bool) (page []KBEntry, more bool) {
	for _, e := range all {
		if !keep(e) {
			continue
		}
		if len(page) == limit {
			return page, true
		}
		page = append(page, e)
	}
	return page, false
}

// byCreation orders knowledge bases of one tenant.
func byCreation(a, b KBEntry) int {
	return cmp.Or(a.Created.Compare(b.Created), strings.Compare(a.ID, b.ID))
}

// ListByCreation returns up to limit entries that match keep, in creation order or newest first,
// and whether more follow. It starts after the given id, which may be recently deleted, or at the
// beginning for "". ok is false if the id is unknown.
func (t *Tenant) ListByCreation(
	after string,
	newest bool,
	limit int,
	keep func(KBEntry) bool,
) (page []KBEntry, more, ok bool) {
	order := byCreation
	if newest {
		order = func(a, b KBEntry) int { return byCreation(b, a) }
	}
	all := slices.Clone(t.kbs)
	if after != "" {
		was := slices.IndexFunc(t.tombstones, func(e KBEntry) bool { return e.ID == after })
		at, listed := t.find(after)
		if !listed && was < 0 {
			return nil, false, false
		}
		from := KBEntry{}
		if listed {
			from = t.kbs[at]
		} else {
			from = t.tombstones[was]
		}
		all = slices.DeleteFunc(all, func(e KBEntry) bool { return order(e, from) <= 0 })
	}
	slices.SortFunc(all, order)
	page, more = firstMatches(all, limit, keep)
	return page, more, true
}

// CountKnowledgeBases returns the length of the tenant's list.
func (t *Tenant) CountKnowledgeBases() int { return len(t.kbs) }

// Lists reports whether a knowledge base is listed.
func (t *Tenant) Lists(id string) bool {
	_, listed := t.find(id)
	return listed
}

// ListsUID reports whether this incarnation of a knowledge base is listed.
func (t *Tenant) ListsUID(id, uid string) bool {
	at, listed := t.find(id)
	return listed && t.kbs[at].UID == uid
}

// find returns the index of a knowledge base in the list, or its insertion point.
func (t *Tenant) find(id string) (at int, listed bool) {
	return slices.BinarySearchFunc(t.kbs, id, func(e KBEntry, id string) int { return strings.Compare(e.ID, id) })
}

// Apply folds one event.
func (t *Tenant) Apply(seq int64, e kb.Event) error {
	if seq != t.revision+1 {
		return fmt.Errorf("tenant: event %d (%s) after revision %d: the journal has a gap", seq, e.Type(), t.revision)
	}
	switch e := e.(type) {
	case *Configured:
		t.config, t.version = e.Config, e.Version
	case *ConversationRetentionSet:
		t.conversationDays = new(e.Days)
	case *ReviewSettingsSet:
		t.review = e.ReviewSettings
	case *AccountsReported:
		t.accounts = t.accounts.with(e)
	case *KBRegistered:
		t.put(KBEntry(*e))
		t.markGrants(e.ID, Ownership{})
	case *KBUnregistered:
		if at, listed := t.find(e.ID); listed {
			t.tombstones = append(t.tombstones[max(0, len(t.tombstones)+1-maxTombstones):], t.kbs[at])
			t.kbs = slices.Delete(t.kbs, at, at+1)
			t.accounts = t.accounts.withoutKB(e.ID)
			t.dropPublicKeys(e.ID)
			t.markGrants(e.ID, e.Ownership)
		}
	default:
		if !t.applyLifecycle(e) && !t.applyAccess(e) && !t.applyGroups(e) && !t.applyWebhooks(e) &&
			!t.applyFile(seq, e) && !t.applyLLM(e) && !t.sso.apply(e) && !t.scim.apply(e) && !t.members.apply(e) {
			return fmt.Errorf("tenant: event %d (%s) is not a tenant event", seq, e.Type())
		}
	}
	t.revision = seq
	return nil
}

// ResetTo resets the state to that of an erased tenant, keeping only the revision and the time of
// the erasure.
func (t *Tenant) ResetTo(revision int64, at time.Time) {
	*t = Tenant{id: t.id, tier: t.tier, revision: revision, erased: revision, since: at.UTC()}
	t.attachParts()
}

// Since is when the former tenant of this name was erased; zero: there was none.
func (t *Tenant) Since() time.Time { return t.since }

// PurgeTombstone returns the minimal state to keep during an erasure: that the tenant is being purged.
func (t *Tenant) PurgeTombstone() *Tenant {
	tombstone := &Tenant{
		id:        t.id,
		tier:      t.tier,
		revision:  t.revision,
		lifecycle: lifecycle{Purging: true, PurgeAt: t.lifecycle.PurgeAt},
	}
	return tombstone.attachParts()
}

// put inserts or replaces a knowledge base's entry.
func (t *Tenant) put(e KBEntry) {
	if t.Lists(e.ID) && !t.ListsUID(e.ID, e.UID) {
		t.dropPublicKeys(e.ID)
	}
	t.kbs = put(t.kbs, e, func(e KBEntry) string { return e.ID })
}

const snapshotFormat = 1

type image struct {
	Format     int             `json:"format"`
	Life       lifecycle       `json:"life,omitzero"`
	Config     settings.Config `json:"config,omitzero"`
	Version    int64           `json:"version,omitempty"`
	Revision   int64           `json:"revision"`
	Erased     int64           `json:"erased,omitempty"`
	Since      time.Time       `json:"since,omitzero"`
	KBs        []KBEntry       `json:"kbs,omitempty"`
	Keys       []APIKey        `json:"keys,omitempty"`
	Bindings   []Binding       `json:"bindings,omitempty"`
	Workspaces []Workspace     `json:"workspaces,omitempty"`
	Webhooks   []Webhook       `json:"webhooks,omitempty"`
	Members    []Member        `json:"members,omitempty"`
	LLM        *LLM            `json:"llm,omitempty"`

	RequireSecondFactor bool `json:"require_second_factor,omitempty"`

	ConversationDays *int32         `json:"conversation_days,omitempty"`
	Review           ReviewSettings `json:"review,omitzero"`

	IdentityProvider *IdentityProvider `json:"identity_provider,omitempty"`
	SSOPolicy        SSOPolicy         `json:"sso_policy,omitzero"`
	SCIM             []SCIMResource    `json:"scim,omitempty"`
	SCIMPolicy       SCIMPolicy        `json:"scim_policy,omitzero"`
	RetiredIssuers   []string          `json:"retired_issuers,omitempty"`
	Periods          []Period          `json:"address_periods,omitempty"`
	Leavers          []Leaver          `json:"leavers,omitempty"`

	Leaving  []DeletingFile      `json:"leaving_files,omitempty"`
	FilesDue time.Time           `json:"files_due,omitzero"`
	Groups   map[string][]string `json:"groups,omitempty"` // members by group id
	Accounts accountNames        `json:"accounts,omitempty"`
}

// Freeze captures the state for encoding; see [kb.KB.Freeze].
func (t *Tenant) Freeze() func() ([]byte, error) {
	im := image{
		Format:     snapshotFormat,
		Life:       t.lifecycle,
		Config:     t.config,
		Version:    t.version,
		Revision:   t.revision,
		Erased:     t.erased,
		Since:      t.since,
		KBs:        slices.Clone(t.kbs),
		Keys:       slices.Clone(t.keys),
		Bindings:   slices.Clone(t.bindings),
		Workspaces: slices.Clone(t.workspaces),
		Webhooks:   slices.Clone(t.webhooks),
		Members:    slices.Clone(t.members.list),
		LLM:        t.llm,
		Leaving:    t.deletingFiles,
		FilesDue:   t.filesDue,
	}
	im.ConversationDays = t.conversationDays
	im.Review = t.review
	im.Accounts = t.accounts
	im.RequireSecondFactor = t.members.requireSecondFactor
	im.IdentityProvider = t.sso.provider
	im.SSOPolicy = t.sso.policy
	im.SCIM = slices.Concat(t.scim.users, t.scim.groups)
	im.SCIMPolicy = t.scim.policy
	im.RetiredIssuers = t.sso.retired
	im.Periods = t.addresses.All()
	im.Leavers = slices.Clone(t.members.leavers)
	im.Groups = maps.Clone(t.groups.members)
	return func() ([]byte, error) { return json.Marshal(im) }
}

// Restore reads a snapshot made by Freeze.
func Restore(id string, tier settings.Tier, data []byte) (*Tenant, error) {
	var im image
	if err := json.Unmarshal(data, &im); err != nil {
		return nil, fmt.Errorf("tenant: decode snapshot: %w", err)
	}
	if im.Format != snapshotFormat {
		return nil, fmt.Errorf("tenant: snapshot format %d is unknown to this release", im.Format)
	}
	t := &Tenant{
		id:            id,
		tier:          tier,
		lifecycle:     im.Life,
		config:        im.Config,
		version:       im.Version,
		revision:      im.Revision,
		erased:        im.Erased,
		since:         im.Since,
		keys:          im.Keys,
		bindings:      im.Bindings,
		workspaces:    im.Workspaces,
		webhooks:      im.Webhooks,
		llm:           im.LLM,
		deletingFiles: im.Leaving,
		filesDue:      im.FilesDue,
	}
	t.conversationDays = im.ConversationDays
	t.review = im.Review
	t.accounts = im.Accounts
	t.members.requireSecondFactor = im.RequireSecondFactor
	t.sso.provider = im.IdentityProvider
	t.sso.policy = im.SSOPolicy
	t.sso.retired = im.RetiredIssuers
	t.scim.policy = im.SCIMPolicy
	t.members.leavers = im.Leavers
	for _, p := range im.Periods {
		t.addresses.store(p)
	}
	for id, members := range im.Groups {
		t.groups.apply(id, members, nil)
	}
	for _, m := range im.Members {
		t.members.put(m)
	}
	for _, r := range im.SCIM {
		t.scim.store(r)
	}
	for _, e := range im.KBs {
		t.put(e)
	}
	return t.attachParts(), nil
}
