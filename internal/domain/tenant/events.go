package tenant

import (
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
)

// Events of a tenant's settings and its list of knowledge bases.
type (
	// Configured replaces the tenant's default configuration.
	Configured struct {
		Config  settings.Config `json:"config"`
		Version int64           `json:"version"`
	}
	// KBRegistered lists a knowledge base.
	KBRegistered struct {
		ID          string    `json:"id"`
		UID         string    `json:"uid"`
		DisplayName string    `json:"display_name,omitempty"`
		Workspace   string    `json:"workspace,omitempty"`
		Created     time.Time `json:"created"`
		CreatedBy   string    `json:"created_by,omitempty"`
	}
	// KBUnregistered removes a knowledge base from the tenant's list.
	KBUnregistered struct {
		ID  string `json:"id"`
		UID string `json:"uid"`
		// Ownership marks its grants as orphaned.
		Ownership Ownership `json:"ownership,omitzero"`
	}
)

// Tenant lifecycle events.
type (
	// Created creates a tenant explicitly, or configures one that was created implicitly by
	// its first use.
	Created struct {
		DisplayName string          `json:"display_name,omitempty"`
		Tier        settings.Tier   `json:"tier"`
		Overrides   settings.Limits `json:"overrides,omitzero"` // a zero field uses the tier's limit
	}
	// Updated replaces what an operator sets.
	Updated struct {
		DisplayName string          `json:"display_name,omitempty"`
		Tier        settings.Tier   `json:"tier"`
		Overrides   settings.Limits `json:"overrides,omitzero"`
	}
	// Suspended locks everybody out and pauses processing.
	Suspended struct {
		Reason string `json:"reason,omitempty"`
	}
	// Resumed ends a suspension.
	Resumed struct{}
	// DeleteRequested blocks all access. The deletion becomes irreversible at PurgeAt.
	DeleteRequested struct {
		PurgeAt time.Time `json:"purge_at"`
	}
	// Undeleted cancels a deletion.
	Undeleted struct{}
	// PurgeStarted begins the erasure.
	PurgeStarted struct{}
)

// Events of a tenant's access.
type (
	// KeyCreated adds an API key.
	KeyCreated struct {
		Key APIKey `json:"key"`
	}
	// KeyUpdated changes the limits of a public key, or takes grants from an API key.
	KeyUpdated struct {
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

// Type names; see [kb.Event].
func (*Configured) Type() string       { return "tenant.configured" }
func (*KBRegistered) Type() string     { return "tenant.kb_registered" }
func (*KBUnregistered) Type() string   { return "tenant.kb_unregistered" }
func (*Created) Type() string          { return "tenant.created" }
func (*Updated) Type() string          { return "tenant.updated" }
func (*Suspended) Type() string        { return "tenant.suspended" }
func (*Resumed) Type() string          { return "tenant.resumed" }
func (*DeleteRequested) Type() string  { return "tenant.delete_requested" }
func (*Undeleted) Type() string        { return "tenant.undeleted" }
func (*PurgeStarted) Type() string     { return "tenant.purge_started" }
func (*KeyCreated) Type() string       { return "tenant.key_created" }
func (*KeyUpdated) Type() string       { return "tenant.key_updated" }
func (*KeyRevoked) Type() string       { return "tenant.key_revoked" }
func (*RoleBound) Type() string        { return "tenant.role_bound" }
func (*RoleUnbound) Type() string      { return "tenant.role_unbound" }
func (*WorkspaceSet) Type() string     { return "tenant.workspace_set" }
func (*WorkspaceRemoved) Type() string { return "tenant.workspace_removed" }
func (*WebhookSet) Type() string       { return "tenant.webhook_set" }
func (*WebhookRemoved) Type() string   { return "tenant.webhook_removed" }

// Events returns an empty event of each type that the journal of a tenant stores.
func Events() []kb.Event {
	return []kb.Event{
		&Configured{}, &KBRegistered{}, &KBUnregistered{}, &Created{}, &Updated{}, &Suspended{},
		&Resumed{}, &DeleteRequested{}, &Undeleted{}, &PurgeStarted{}, &KeyCreated{}, &KeyRevoked{},
		&RoleBound{}, &RoleUnbound{}, &WorkspaceSet{}, &WorkspaceRemoved{}, &WebhookSet{}, &WebhookRemoved{},
		&LLMSet{}, &LLMRemoved{},
		&IdentityProviderSet{}, &IdentityProviderRemoved{},
		&ConversationRetentionSet{},
		&ReviewSettingsSet{},
		&AppConnected{}, &AppTokenRotated{}, &AppDisconnected{},
		&AccountsReported{},
		&FileAdded{}, &FileDeleteRequested{}, &FileDeleted{}, &FilesDue{},
		&GroupChanged{}, &GroupDeleted{}, &KeyUpdated{},
		&MemberAdded{}, &MemberRemoved{}, &CredentialsSet{}, &SessionStarted{}, &SessionRenewed{}, &SessionEnded{},
		&SecondFactorSet{}, &CodeUsed{}, &CodeRejected{}, &SignInPolicySet{}, &AccountEventRecorded{},
		&MemberAddressChanged{}, &MemberDeactivationSet{},
		&IdentityRecorded{}, &IdentityConfirmed{}, &IdentityRevoked{}, &IdentitiesUnlinked{}, &SSOPolicySet{},
		&SCIMResourceSet{}, &SCIMResourceDeleted{}, &SCIMPolicySet{},
		&PeriodSet{}, &LeaverRecorded{}, &IssuerRetired{},
	}
}
