package kb

import "time"

// Tenant lifecycle events.
type (
	// TenantCreated creates a tenant explicitly, or configures one that was created implicitly by
	// its first use.
	TenantCreated struct {
		DisplayName string `json:"display_name,omitempty"`
		Tier        Tier   `json:"tier"`
		Overrides   Limits `json:"overrides,omitzero"` // a zero field uses the tier's limit
	}
	// TenantUpdated replaces what an operator sets.
	TenantUpdated struct {
		DisplayName string `json:"display_name,omitempty"`
		Tier        Tier   `json:"tier"`
		Overrides   Limits `json:"overrides,omitzero"`
	}
	// TenantSuspended locks everybody out and pauses processing.
	TenantSuspended struct {
		Reason string `json:"reason,omitempty"`
	}
	// TenantResumed ends a suspension.
	TenantResumed struct{}
	// TenantDeleteRequested blocks all access. The deletion becomes irreversible at PurgeAt.
	TenantDeleteRequested struct {
		PurgeAt time.Time `json:"purge_at"`
	}
	// TenantUndeleted cancels a deletion.
	TenantUndeleted struct{}
	// TenantPurgeStarted begins the erasure.
	TenantPurgeStarted struct{}
)

// Events of a tenant's access.
type (
	// KeyCreated adds an API key.
	KeyCreated struct {
		Key APIKey `json:"key"`
	}
	// KeyRevoked revokes an API key permanently.
	KeyRevoked struct {
		ID string `json:"id"`
	}
	// RoleBound gives a subject a role.
	RoleBound struct {
		Binding Binding `json:"binding"`
	}
	// RoleUnbound removes a role binding.
	RoleUnbound struct {
		Binding Binding `json:"binding"`
	}
	// WorkspaceSet makes a workspace, or renames it.
	WorkspaceSet struct {
		Workspace Workspace `json:"workspace"`
	}
	// WorkspaceRemoved deletes an empty workspace.
	WorkspaceRemoved struct {
		ID string `json:"id"`
	}
)

// Events of a tenant's webhooks.
type (
	// WebhookSet makes a webhook, or changes it.
	WebhookSet struct {
		Webhook Webhook `json:"webhook"`
	}
	// WebhookRemoved deletes a webhook.
	WebhookRemoved struct {
		ID string `json:"id"`
	}
)

// Type names; see [Event].
func (*TenantCreated) Type() string         { return "tenant.created" }
func (*TenantUpdated) Type() string         { return "tenant.updated" }
func (*TenantSuspended) Type() string       { return "tenant.suspended" }
func (*TenantResumed) Type() string         { return "tenant.resumed" }
func (*TenantDeleteRequested) Type() string { return "tenant.delete_requested" }
func (*TenantUndeleted) Type() string       { return "tenant.undeleted" }
func (*TenantPurgeStarted) Type() string    { return "tenant.purge_started" }
func (*KeyCreated) Type() string            { return "tenant.key_created" }
func (*KeyRevoked) Type() string            { return "tenant.key_revoked" }
func (*RoleBound) Type() string             { return "tenant.role_bound" }
func (*RoleUnbound) Type() string           { return "tenant.role_unbound" }
func (*WorkspaceSet) Type() string          { return "tenant.workspace_set" }
func (*WorkspaceRemoved) Type() string      { return "tenant.workspace_removed" }
func (*WebhookSet) Type() string            { return "tenant.webhook_set" }
func (*WebhookRemoved) Type() string        { return "tenant.webhook_removed" }

// newTenantEvent makes an empty event of a stored type; nil for an unknown one.
func newTenantEvent(typ string) Event {
	for _, e := range []Event{
		&TenantCreated{}, &TenantUpdated{}, &TenantSuspended{}, &TenantResumed{}, &TenantDeleteRequested{}, &TenantUndeleted{},
		&TenantPurgeStarted{}, &KeyCreated{}, &KeyRevoked{}, &RoleBound{}, &RoleUnbound{}, &WorkspaceSet{}, &WorkspaceRemoved{},
		&FileAdded{}, &FileDeleteRequested{}, &FileDeleted{}, &FilesDue{},
		&WebhookSet{}, &WebhookRemoved{},
		&GroupChanged{}, &GroupDeleted{},
	} {
		if e.Type() == typ {
			return e
		}
	}
	return nil
}
