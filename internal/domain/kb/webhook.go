package kb

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	maxWebhooks = 20 // of a tenant
	// maxSecrets bounds how many secrets of a webhook are good at a time.
	maxSecrets = 5
)

// Why a webhook is disabled. They are part of the API.
const (
	WebhookRequested = "REQUESTED" // somebody switched it off
	WebhookGone      = "GONE"      // its address says that it is gone for good
	WebhookFailing   = "FAILING"   // its address took nothing for too long
)

// Webhook is an address that is told what happens.
type Webhook struct {
	ID          string `json:"id"`
	URL         string `json:"url"`
	DisplayName string `json:"display_name,omitempty"`
	WebhookWish
	Secrets    []WebhookSecret `json:"secrets"`            // the newest first
	Disabled   string          `json:"disabled,omitempty"` // why; "": it is not
	DisabledAt time.Time       `json:"disabled_at,omitzero"`
	Created    time.Time       `json:"created"`
	CreatedBy  string          `json:"created_by,omitempty"`
}

// WebhookWish is what somebody wants to hear of; empty lists are all there is.
type WebhookWish struct {
	EventTypes     []string `json:"event_types,omitempty"`
	KnowledgeBases []string `json:"knowledge_bases,omitempty"` // ids
}

// WebhookSecret is what a secret is made from, together with a key of the server's: whoever
// reads the journal or its audit has no use of it.
type WebhookSecret struct {
	Salt  []byte    `json:"salt"`
	Until time.Time `json:"until,omitzero"` // zero: for good
}

// Wants reports whether a type of event of a knowledge base is wanted.
func (w WebhookWish) Wants(eventType, knowledgeBase string) bool {
	return eventType != "" && (len(w.EventTypes) == 0 || slices.Contains(w.EventTypes, eventType)) && w.Covers(knowledgeBase)
}

// Covers reports whether anything of a knowledge base is wanted.
func (w WebhookWish) Covers(knowledgeBase string) bool {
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

// WebhookEventTypes are all of them.
func WebhookEventTypes() []string {
	return []string{EventDocumentReady, EventDocumentFailed, EventDocumentAdded, EventDocumentUpdated, EventDocumentCancelled, EventDocumentDeleted,
		EventKBCreated, EventKBUpdated, EventKBDeleted}
}

// WebhookEventType is what webhooks are told of a stored event, by its type; "": nothing.
func WebhookEventType(stored string) string {
	switch stored {
	case (*Created)(nil).Type():
		return EventKBCreated
	case (*Updated)(nil).Type():
		return EventKBUpdated
	case (*KBUnregistered)(nil).Type(): // by the tenant: the journal of the knowledge base goes with it
		return EventKBDeleted
	case (*DocumentAdded)(nil).Type():
		return EventDocumentAdded
	case (*DocumentUpdated)(nil).Type():
		return EventDocumentUpdated
	case (*DocumentIndexed)(nil).Type(), (*DocumentUnchanged)(nil).Type():
		return EventDocumentReady
	case (*DocumentFailed)(nil).Type():
		return EventDocumentFailed
	case (*DocumentCancelled)(nil).Type():
		return EventDocumentCancelled
	case (*DocumentDeleteRequested)(nil).Type(): // from here on nobody finds it
		return EventDocumentDeleted
	}
	return ""
}

func webhookID(w Webhook) string { return w.ID }

// Webhook finds a webhook.
func (t *Tenant) Webhook(id string) (Webhook, error) {
	at, found := place(t.webhooks, id, webhookID)
	if !found {
		return Webhook{}, Errorf(CodeNotFound, ReasonWebhookNotFound, "webhook %q does not exist", id).With("webhook", id)
	}
	return t.webhooks[at], nil
}

// Webhooks lists all webhooks by id.
func (t *Tenant) Webhooks() []Webhook { return slices.Clone(t.webhooks) }

// CreateWebhook decides a new webhook. Its address was judged before.
func (t *Tenant) CreateWebhook(w Webhook) ([]Event, error) {
	if err := w.check(); err != nil {
		return nil, err
	}
	if _, err := t.Webhook(w.ID); err == nil {
		return nil, Errorf(CodeUnavailable, ReasonUnavailable, "the generated webhook id is already in use; retry the request")
	}
	if len(t.webhooks) >= maxWebhooks {
		return nil, tooMany("webhooks", maxWebhooks)
	}
	return []Event{&WebhookSet{Webhook: w}}, nil
}

func (w *Webhook) check() error {
	for _, typ := range w.EventTypes {
		if err := CheckEventType("webhook.event_types", typ); err != nil {
			return err
		}
	}
	for _, id := range w.KnowledgeBases {
		if !ValidID(id) {
			return invalidField("webhook.knowledge_bases", "contains "+strconv.Quote(id)+", which is not a valid knowledge base id")
		}
	}
	return nil
}

// CheckEventType refuses a field with a type that webhooks do not know.
func CheckEventType(field, typ string) error {
	if !slices.Contains(WebhookEventTypes(), typ) {
		return invalidField(field, "contains "+strconv.Quote(typ)+", which is not one of "+strings.Join(WebhookEventTypes(), ", "))
	}
	return nil
}

// UpdateWebhook decides a change; nothing when nothing changes. edit gets a copy.
func (t *Tenant) UpdateWebhook(id string, edit func(*Webhook)) ([]Event, error) {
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
	return []Event{&WebhookSet{Webhook: w}}, nil
}

// Disable says why a webhook gets nothing from now on; "" has it hear of what happens again.
func (w *Webhook) Disable(why string, now time.Time) {
	if w.Disabled == why {
		return
	}
	w.Disabled, w.DisabledAt = why, now
	if why == "" {
		w.DisabledAt = time.Time{}
	}
}

// RotateWebhook decides a new secret. The former one is good for a while, unless that is 0.
func (t *Tenant) RotateWebhook(id string, salt []byte, keep time.Duration, now time.Time) ([]Event, error) {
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
	return []Event{&WebhookSet{Webhook: w}}, nil
}

// Salts are those of the secrets that are good at a time.
func (w *Webhook) Salts(now time.Time) [][]byte {
	var salts [][]byte
	for _, s := range w.Secrets {
		if s.Until.IsZero() || s.Until.After(now) {
			salts = append(salts, s.Salt)
		}
	}
	return salts
}

// DeleteWebhook decides the end of a webhook; nothing when there is none.
func (t *Tenant) DeleteWebhook(id string) []Event {
	if _, err := t.Webhook(id); err != nil {
		return nil
	}
	return []Event{&WebhookRemoved{ID: id}}
}

// applyWebhooks folds an event of the tenant's webhooks; false when it is none.
func (t *Tenant) applyWebhooks(e Event) bool {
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
