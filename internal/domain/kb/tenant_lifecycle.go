package kb

import (
	"time"
)

// TenantState is the lifecycle state of a tenant.
type TenantState uint8

// The states. The numbers are those of the API.
const (
	TenantActive  TenantState = iota + 1
	TenantLocked              // suspended: no access and no processing, but data is kept
	TenantDeleted             // like suspended, until it is undeleted or purged
	TenantPurging             // being erased, irreversibly
)

// Admits returns an error unless the tenant is active.
func (s TenantState) Admits() error {
	switch s {
	case TenantLocked:
		return Errorf(CodePermissionDenied, ReasonTenantSuspended, "The tenant is suspended. Contact your operator.")
	case TenantDeleted, TenantPurging:
		return Errorf(CodePermissionDenied, ReasonTenantDeleted, "The tenant is deleted.")
	}
	return nil
}

// tenantLifecycle holds the operator-controlled state of a tenant.
type tenantLifecycle struct {
	DisplayName string    `json:"display_name,omitempty"`
	Tier        Tier      `json:"tier,omitempty"` // "": the server's default
	Overrides   Limits    `json:"overrides,omitzero"`
	Version     int64     `json:"version,omitempty"` // increases with each lifecycle event
	Reason      string    `json:"reason,omitempty"`  // reason for the suspension
	PurgeAt     time.Time `json:"purge_at,omitzero"`
	Created     bool      `json:"created,omitempty"` // explicitly, by an operator
	Suspended   bool      `json:"suspended,omitempty"`
	Purging     bool      `json:"purging,omitempty"`
}

// TenantSpec is what an operator sets of a tenant.
type TenantSpec struct {
	DisplayName string
	Tier        Tier
	Overrides   Limits // a zero field uses the tier's limit
}

func (s TenantSpec) check() error {
	if _, ok := LimitsOf(s.Tier); !ok {
		return Errorf(CodeInvalidArgument, ReasonRequestInvalid, "tier: %q must be starter, professional, enterprise or unlimited", s.Tier)
	}
	o := s.Overrides
	if o.ConcurrentProcessing < 0 || o.DocumentsPerKB < 0 || o.StorageBytes < 0 || o.APICallsPerHour < 0 || o.VectorOperationsPerMinute < 0 {
		return Errorf(CodeInvalidArgument, ReasonRequestInvalid, "limit_overrides: a limit cannot be negative")
	}
	if o.FileBytes != 0 && (o.FileBytes < DefaultFileBytes || o.FileBytes > MaxFileBytes) {
		return Errorf(CodeInvalidArgument, ReasonRequestInvalid, "limit_overrides: file_bytes must be between %d and %d", DefaultFileBytes, MaxFileBytes)
	}
	return nil
}

// State returns the tenant's lifecycle state.
func (t *Tenant) State() TenantState {
	switch {
	case t.lifecycle.Purging:
		return TenantPurging
	case !t.lifecycle.PurgeAt.IsZero():
		return TenantDeleted
	case t.lifecycle.Suspended:
		return TenantLocked
	}
	return TenantActive
}

// Spec is what an operator set, or the defaults.
func (t *Tenant) Spec() TenantSpec {
	return TenantSpec{DisplayName: t.lifecycle.DisplayName, Tier: t.Tier(), Overrides: t.lifecycle.Overrides}
}

// Explicit reports whether an operator created the tenant.
func (t *Tenant) Explicit() bool { return t.lifecycle.Created }

// SuspendReason says why the tenant is suspended.
func (t *Tenant) SuspendReason() string { return t.lifecycle.Reason }

// PurgeAt is when a deleted tenant is erased; zero when it is not deleted.
func (t *Tenant) PurgeAt() time.Time { return t.lifecycle.PurgeAt }

// Create decides to create a tenant explicitly. An implicitly created tenant is adopted with all its data.
func (t *Tenant) Create(s TenantSpec) ([]Event, error) {
	switch {
	case t.State() == TenantPurging:
		return nil, Errorf(CodeUnavailable, ReasonUnavailable, "tenant %q is being erased; retry later", t.id).After(time.Second)
	case t.lifecycle.Created || t.State() != TenantActive:
		return nil, Errorf(CodeAlreadyExists, ReasonTenantExists, "tenant %q already exists", t.id).With("tenant", t.id)
	}
	if err := s.check(); err != nil {
		return nil, err
	}
	return []Event{&TenantCreated{DisplayName: s.DisplayName, Tier: s.Tier, Overrides: s.Overrides}}, nil
}

// Onboard decides to create a tenant together with its first admin key. Unlike [Tenant.Create] it
// adopts no tenant, because the key would give the operator access to that tenant's data.
func (t *Tenant) Onboard(s TenantSpec, k APIKey) ([]Event, error) {
	events, err := t.Create(s)
	switch {
	case err != nil:
		return nil, err
	case t.Known():
		return nil, Errorf(CodeAlreadyExists, ReasonTenantExists,
			"tenant %q is already in use, so only its admins can create API keys; to adopt it, create it without an admin key", t.id).With("tenant", t.id)
	}
	k.Grants = []Grant{{Role: RoleAdmin}}
	return append(events, &KeyCreated{Key: k}), nil
}

// exists fails for a tenant that is unknown or being erased.
func (t *Tenant) exists() error {
	if !t.Known() || t.lifecycle.Purging {
		return Errorf(CodeNotFound, ReasonTenantNotFound, "tenant %q does not exist", t.id).With("tenant", t.id)
	}
	return nil
}

// Update decides a change of what an operator sets; no events when nothing changes.
func (t *Tenant) Update(etag string, s TenantSpec) ([]Event, error) {
	if err := t.exists(); err != nil {
		return nil, err
	}
	if err := checkEtag(etag, t.Etag()); err != nil {
		return nil, err
	}
	if err := s.check(); err != nil {
		return nil, err
	}
	if s == t.Spec() {
		return nil, nil
	}
	return []Event{&TenantUpdated{DisplayName: s.DisplayName, Tier: s.Tier, Overrides: s.Overrides}}, nil
}

// Suspend decides a suspension. It returns no events if the tenant is already suspended for that reason.
func (t *Tenant) Suspend(etag, reason string) ([]Event, error) {
	if err := t.exists(); err != nil {
		return nil, err
	}
	if err := checkEtag(etag, t.Etag()); err != nil {
		return nil, err
	}
	if t.lifecycle.Suspended && t.lifecycle.Reason == reason {
		return nil, nil
	}
	return []Event{&TenantSuspended{Reason: reason}}, nil
}

// Resume decides the end of a suspension; no events when there is none.
func (t *Tenant) Resume(etag string) ([]Event, error) {
	if err := t.exists(); err != nil {
		return nil, err
	}
	if err := checkEtag(etag, t.Etag()); err != nil {
		return nil, err
	}
	if !t.lifecycle.Suspended {
		return nil, nil
	}
	return []Event{&TenantResumed{}}, nil
}

// Delete decides the deletion, final at purgeAt; no events when it is decided for
// that time or an earlier one.
func (t *Tenant) Delete(etag string, purgeAt time.Time) ([]Event, error) {
	if err := t.exists(); err != nil {
		return nil, err
	}
	if err := checkEtag(etag, t.Etag()); err != nil {
		return nil, err
	}
	if !t.lifecycle.PurgeAt.IsZero() && !purgeAt.Before(t.lifecycle.PurgeAt) {
		return nil, nil
	}
	return []Event{&TenantDeleteRequested{PurgeAt: purgeAt.UTC()}}, nil
}

// Undelete decides that a deleted tenant stays; no events when it is not deleted.
func (t *Tenant) Undelete(etag string) ([]Event, error) {
	if err := t.exists(); err != nil {
		return nil, err
	}
	if err := checkEtag(etag, t.Etag()); err != nil {
		return nil, err
	}
	if t.lifecycle.PurgeAt.IsZero() {
		return nil, nil
	}
	return []Event{&TenantUndeleted{}}, nil
}

// Purge decides that the erasure begins, when its time has come.
func (t *Tenant) Purge(now time.Time) []Event {
	if t.lifecycle.Purging || t.lifecycle.PurgeAt.IsZero() || now.Before(t.lifecycle.PurgeAt) {
		return nil
	}
	return []Event{&TenantPurgeStarted{}}
}

// applyLifecycle applies a lifecycle event. It returns false for any other event.
func (t *Tenant) applyLifecycle(e Event) bool {
	l := &t.lifecycle
	switch e := e.(type) {
	case *TenantCreated:
		l.Created, l.DisplayName, l.Tier, l.Overrides = true, e.DisplayName, e.Tier, e.Overrides
	case *TenantUpdated:
		l.DisplayName, l.Tier, l.Overrides = e.DisplayName, e.Tier, e.Overrides
	case *TenantSuspended:
		l.Suspended, l.Reason = true, e.Reason
	case *TenantResumed:
		l.Suspended, l.Reason = false, ""
	case *TenantDeleteRequested:
		l.PurgeAt = e.PurgeAt
	case *TenantUndeleted:
		l.PurgeAt = time.Time{}
	case *TenantPurgeStarted:
		l.Purging = true
	default:
		return false
	}
	l.Version++
	return true
}

// override replaces the limits that are set.
func (l Limits) override(o Limits) Limits {
	for _, f := range []struct{ have, want *int64 }{
		{&l.ConcurrentProcessing, &o.ConcurrentProcessing}, {&l.DocumentsPerKB, &o.DocumentsPerKB}, {&l.StorageBytes, &o.StorageBytes},
		{&l.APICallsPerHour, &o.APICallsPerHour}, {&l.VectorOperationsPerMinute, &o.VectorOperationsPerMinute}, {&l.FileBytes, &o.FileBytes},
	} {
		if *f.want > 0 {
			*f.have = *f.want
		}
	}
	return l
}
