package tenant

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
)

const (
	maxWebhooks = 20 // per tenant
	// maxSecrets limits how many secrets of a webhook are valid at once.
	maxSecrets = 5
)

// Why a webhook is disabled. They are part of the API.
const (
	WebhookRequested = "REQUESTED" // disabled by a user
	WebhookGone      = "GONE"      // the endpoint reported that it is permanently gone
	WebhookFailing   = "FAILING"   // deliveries failed for too long
)

// Webhook is an endpoint that receives event notifications.
type Webhook struct {
	ID          string `json:"id"`
	URL         string `json:"url"`
	DisplayName string `json:"display_name,omitempty"`
	WebhookFilter
	Secrets    []WebhookSecret `json:"secrets"`            // the newest first
	Disabled   string          `json:"disabled,omitempty"` // reason; "" if enabled
	DisabledAt time.Time       `json:"disabled_at,omitzero"`
	Created    time.Time       `json:"created"`
	CreatedBy  string          `json:"created_by,omitempty"`
}

// WebhookFilter selects the events to deliver. An empty list matches everything.
type WebhookFilter struct {
	EventTypes     []string `json:"event_types,omitempty"`
	KnowledgeBases []string `json:"knowledge_bases,omitempty"` // ids
}

// WebhookSecret holds the salt from which a secret is derived with a server key, so the journal
// and the audit log do not reveal the secret.
type WebhookSecret struct {
	Salt  []byte    `json:"salt"`
	Until time.Time `json:"until,omitzero"` // zero means no expiry
}

// Matches reports whether the filter matches an event type of a knowledge base.
func (w WebhookFilter) Matches(eventType, knowledgeBase string) bool {
	return eventType != "" && (len(w.EventTypes) == 0 || slices.Contains(w.EventTypes, eventType)) &&
		w.Covers(knowledgeBase)
}

// Covers reports whether the filter includes a knowledge base.
func (w WebhookFilter) Covers(knowledgeBase string) bool {
	return len(w.KnowledgeBases) == 0 || slices.Contains(w.KnowledgeBases, knowledgeBase)
}

// Types of events as webhooks know them. They are part of the API: never renamed, never reused.
const (
	EventKBCreated         = "knowledge_base.created"
	EventKBUpdated         = "knowledge_base.updated"
	EventKBDeleted         = "knowledge_base.deleted"
	EventDocumentAdded     = "document.added"
	EventDocumentUpdated   = "document.updated"
	EventDocumentReady     = "document.ready"
	EventDocumentFailed    = "document.failed"
	EventDocumentCancelled = "document.cancelled"
	EventDocumentDeleted   = "document.deleted"
)

// WebhookEventTypes lists all webhook event types.
func WebhookEventTypes() []string {
	return []string{
		EventDocumentReady,
		EventDocumentFailed,
		EventDocumentAdded,
		EventDocumentUpdated,
		EventDocumentCancelled,
		EventDocumentDeleted,
		EventKBCreated,
		EventKBUpdated,
		EventKBDeleted,
	}
}

// WebhookEventType maps a stored event type to its webhook event type, or to "" if it is not delivered.
func WebhookEventType(stored string) string {
	switch stored {
	case (*kb.Created)(nil).Type():
		return EventKBCreated
	case (*kb.Updated)(nil).Type():
		return EventKBUpdated
	case (*KBUnregistered)(nil).Type(): // a tenant event, because the knowledge base's journal is erased
		return EventKBDeleted
	case (*kb.DocumentAdded)(nil).Type():
		return EventDocumentAdded
	case (*kb.DocumentUpdated)(nil).Type(), (*kb.DocumentAccessChanged)(nil).Type():
		return EventDocumentUpdated
	case (*kb.DocumentIndexed)(nil).Type(), (*kb.DocumentUnchanged)(nil).Type():
		return EventDocumentReady
	case (*kb.DocumentFailed)(nil).Type():
		return EventDocumentFailed
	case (*kb.DocumentCancelled)(nil).Type():
		return EventDocumentCancelled
	case (*kb.DocumentDeleteRequested)(nil).Type(): // the document is invisible from this event on
		return EventDocumentDeleted
	}
	return ""
}

func webhookID(w Webhook) string { return w.ID }

// Webhook finds a webhook.
func (t *Tenant) Webhook(id string) (Webhook, error) {
	at, found := searchByID(t.webhooks, id, webhookID)
	if !found {
		return Webhook{}, apierror.Errorf(apierror.CodeNotFound, apierror.ReasonWebhookNotFound,
			"webhook %q does not exist", id).With("webhook", id)
	}
	return t.webhooks[at], nil
}

// Webhooks lists all webhooks by id.
func (t *Tenant) Webhooks() []Webhook { return slices.Clone(t.webhooks) }

// CreateWebhook decides a new webhook. The caller has validated its URL.
func (t *Tenant) CreateWebhook(w Webhook) ([]kb.Event, error) {
	if err := w.check(); err != nil {
		return nil, err
	}
	if _, err := t.Webhook(w.ID); err == nil {
		return nil, apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
			"the generated webhook id is already in use; retry the request")
	}
	if len(t.webhooks) >= maxWebhooks {
		return nil, tooMany("webhooks", maxWebhooks)
	}
	return []kb.Event{&WebhookSet{Webhook: w}}, nil
}

func (w *Webhook) check() error {
	for _, typ := range w.EventTypes {
		if err := CheckEventType("webhook.event_types", typ); err != nil {
			return err
		}
	}
	for _, id := range w.KnowledgeBases {
		if !kb.ValidID(id) {
			return apierror.InvalidField(
				"webhook.knowledge_bases",
				"contains "+strconv.Quote(id)+", which is not a valid knowledge base id",
			)
		}
	}
	return nil
}

// CheckEventType refuses a field with a type that webhooks do not know.
func CheckEventType(field, typ string) error {
	if !slices.Contains(WebhookEventTypes(), typ) {
		return apierror.InvalidField(
			field,
			"contains "+strconv.Quote(typ)+", which is not one of "+strings.Join(WebhookEventTypes(), ", "),
		)
	}
	return nil
}

// UpdateWebhook decides a change; no events when nothing changes. edit gets a copy.
func (t *Tenant) UpdateWebhook(id string, edit func(*Webhook)) ([]kb.Event, error) {
	was, err := t.Webhook(id)
	if err != nil {
		return nil, err
	}
	w := was
	edit(&w)
	if err := w.check(); err != nil {
		return nil, err
	}
	if w.URL == was.URL && w.DisplayName == was.DisplayName && slices.Equal(w.EventTypes, was.EventTypes) &&
		slices.Equal(w.KnowledgeBases, was.KnowledgeBases) && w.Disabled == was.Disabled {
		return nil, nil
	}
	return []kb.Event{&WebhookSet{Webhook: w}}, nil
}

// Disable disables the webhook for the given reason. An empty reason enables it again.
func (w *Webhook) Disable(why string, now time.Time) {
	if w.Disabled == why {
		return
	}
	w.Disabled, w.DisabledAt = why, now
	if why == "" {
		w.DisabledAt = time.Time{}
	}
}

// RotateWebhook decides a new secret. Previous secrets stay valid for at most keep.
func (t *Tenant) RotateWebhook(id string, salt []byte, keep time.Duration, now time.Time) ([]kb.Event, error) {
	w, err := t.Webhook(id)
	if err != nil {
		return nil, err
	}
	secrets := []WebhookSecret{{Salt: salt}}
	for _, s := range w.Secrets {
		if s.Until.IsZero() || s.Until.After(now.Add(keep)) {
			s.Until = now.Add(keep)
		}
		if s.Until.After(now) && len(secrets) < maxSecrets {
			secrets = append(secrets, s)
		}
	}
	w.Secrets = secrets
	return []kb.Event{&WebhookSet{Webhook: w}}, nil
}

// Salts returns the salts of the secrets that are valid at now.
func (w *Webhook) Salts(now time.Time) [][]byte {
	var salts [][]byte
	for _, s := range w.Secrets {
		if s.Until.IsZero() || s.Until.After(now) {
			salts = append(salts, s.Salt)
		}
	}
	return salts
}

// DeleteWebhook decides to delete a webhook. It returns no events for an unknown one.
func (t *Tenant) DeleteWebhook(id string) []kb.Event {
	if _, err := t.Webhook(id); err != nil {
		return nil
	}
	return []kb.Event{&WebhookRemoved{ID: id}}
}

// applyWebhooks applies a webhook event. It returns false for any other event.
func (t *Tenant) applyWebhooks(e kb.Event) bool {
	switch e := e.(type) {
	case *WebhookSet:
		t.webhooks = put(t.webhooks, e.Webhook, webhookID)
	case *WebhookRemoved:
		t.webhooks = remove(t.webhooks, e.ID, webhookID)
	default:
		return false
	}
	return true
}
