package webhook

import (
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	"granary.dev/granary/internal/typedmeta"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// messageID returns the webhook-id of an event, which is the same on every attempt and node. The UID of
// the knowledge base makes it globally unique.
func messageID(uid, suffix string) string {
	return "msg_" + strings.ReplaceAll(uid, "-", "") + "_" + suffix
}

// A payload is an event in the form that webhooks receive.
type payload struct {
	at      eventRef
	id      string
	subject string // resource name of the document or knowledge base
	payloadBody
}

// An eventRef locates an event in the journal of a knowledge base or, for tenantFeed, of the tenant.
type eventRef struct {
	feed string
	seq  int64
}

// tenantFeed names the tenant's own journal. It cannot collide with a knowledge base ID, which starts with
// a letter.
const tenantFeed = "-"

// payloadBody is the JSON body of a delivery, as documented in docs/guides/webhooks.md.
type payloadBody struct {
	Type      string      `json:"type"`
	Timestamp time.Time   `json:"timestamp"`
	Data      payloadData `json:"data"`
}

type payloadData struct {
	Tenant        string         `json:"tenant"`
	KnowledgeBase string         `json:"knowledgeBase"`
	Revision      int64          `json:"revision,omitempty"`
	Document      string         `json:"document,omitempty"`
	Version       int64          `json:"version,omitempty"`
	DisplayName   string         `json:"displayName,omitempty"`
	Origin        string         `json:"origin,omitempty"`
	Metadata      map[string]any `json:"metadata,omitempty"`
	Chunks        *int64         `json:"chunks,omitempty"`
	Reason        string         `json:"reason,omitempty"`
	Error         *payloadError  `json:"error,omitempty"`
}

type payloadError struct {
	Reason  string `json:"reason"`
	Message string `json:"message"`
}

func (p *payload) encode() []byte {
	b, err := json.Marshal(p.payloadBody)
	if err != nil { // unreachable: every field has a JSON form
		return nil
	}
	return b
}

// newPayload returns the payload of a knowledge base's event, or nil if the event type is not delivered. d
// is the current state of the event's document, or nil if it was deleted.
func newPayload(tenantID, id, uid string, e *granaryv1.Event, d *granaryv1.Document) *payload {
	typ := tenant.WebhookEventType(e.GetType())
	if typ == "" {
		return nil
	}
	details := e.GetDetails()
	p := &payload{
		at:      eventRef{id, e.GetRevision()},
		id:      messageID(uid, strconv.FormatInt(e.GetRevision(), 10)),
		subject: wire.KBName(id),
		payloadBody: payloadBody{
			Type:      typ,
			Timestamp: e.GetTime().AsTime(),
			Data: payloadData{
				Tenant:        tenantID,
				KnowledgeBase: wire.KBName(id),
				Revision:      e.GetRevision(),
				Document:      e.GetDocument(),
				Version:       e.GetVersion(),
				DisplayName:   details["display_name"],
				Origin:        details["origin"],
				Reason:        details["reason"],
			},
		},
	}
	if e.GetDocument() != "" {
		p.subject = e.GetDocument()
	}
	if d != nil {
		p.Data.DisplayName = d.GetDisplayName()
		p.Data.Origin = d.GetOrigin()
		p.Data.Metadata = typedmeta.MapToJSON(d.GetMetadata(), d.GetTypedMetadata())
		if p.Data.Version == 0 {
			p.Data.Version = d.GetVersion()
		}
	}
	if err := e.GetError(); err != nil {
		p.Data.Error = &payloadError{err.GetReason(), err.GetMessage()}
	}
	if typ == tenant.EventDocumentReady {
		n := int64(d.GetChunkCount())
		if chunks, err := strconv.ParseInt(details["chunks"], 10, 64); err == nil {
			n = chunks
		}
		p.Data.Chunks = &n
	}
	return p
}

// newTenantPayload returns the payload of a tenant's event, or nil if the event type is not delivered.
func newTenantPayload(tenantID string, e storeapi.Event) *payload {
	typ := tenant.WebhookEventType(e.Type)
	ev, err := event.Decode(e.Type, e.Data)
	gone, ok := ev.(*tenant.KBUnregistered)
	if typ == "" || err != nil || !ok {
		return nil
	}
	return &payload{
		at:      eventRef{tenantFeed, e.Seq},
		id:      messageID(gone.UID, "deleted"),
		subject: wire.KBName(gone.ID),
		payloadBody: payloadBody{
			Type:      typ,
			Timestamp: e.Time,
			Data:      payloadData{Tenant: tenantID, KnowledgeBase: wire.KBName(gone.ID)},
		},
	}
}

// samplePayload returns a test payload of an event type, with example data.
func samplePayload(tenantID, typ, id string, now time.Time) *payload {
	data := payloadData{Tenant: tenantID, KnowledgeBase: wire.KBName("example"), Revision: 42}
	subject := data.KnowledgeBase
	if strings.HasPrefix(typ, "document.") {
		data.Document = wire.DocumentName("example", "example.md")
		data.Version = 1
		data.DisplayName = "example.md"
		data.Origin = "docs/example.md"
		data.Metadata = map[string]any{"team": "search", "year": 2027}
		subject = data.Document
	}
	switch typ {
	case tenant.EventDocumentReady:
		data.Chunks = new(int64(3))
	case tenant.EventDocumentFailed:
		data.Error = &payloadError{"MALFORMED", "the document is damaged"}
	case tenant.EventKBDeleted:
		data.Revision = 0
	}
	return &payload{
		id:          "msg_test_" + id,
		subject:     subject,
		payloadBody: payloadBody{Type: typ, Timestamp: now, Data: data},
	}
}

// distinguish makes the id of an event from after diverged unique. A database that went back in time
// uses revisions again, and receivers would drop such an event as a duplicate. Earlier events keep the
// ids under which they may have been sent.
func (p *payload) distinguish(diverged time.Time) *payload {
	if !diverged.IsZero() && p.Timestamp.After(diverged) {
		p.id += "_" + strconv.FormatInt(p.Timestamp.UnixMicro(), 36)
	}
	return p
}
