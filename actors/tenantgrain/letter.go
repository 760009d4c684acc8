package tenantgrain

import (
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// letterID names an event for webhooks: the same whenever and wherever it is sent. uid is that
// of the knowledge base, so that it is the same nowhere else.
func letterID(uid, of string) string { return "msg_" + strings.ReplaceAll(uid, "-", "") + "_" + of }

// letter is an event as webhooks are told of it.
type letter struct {
	at      letterAt
	id      string
	subject string // document or knowledge base
	letterBody
}

// letterAt is where the event of a letter stands: in the journal of a knowledge base, or, for
// ownFeed, in that of the tenant.
type letterAt struct {
	feed string
	seq  int64
}

// ownFeed stands for the tenant's journal among those of its knowledge bases, which begin with
// a letter.
const ownFeed = "-"

// letterBody is what a webhook is sent; docs/guides/webhooks.md describes it.
type letterBody struct {
	Type      string     `json:"type"`
	Timestamp time.Time  `json:"timestamp"`
	Data      letterData `json:"data"`
}

type letterData struct {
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
	Error         *letterError   `json:"error,omitempty"`
}

type letterError struct {
	Reason  string `json:"reason"`
	Message string `json:"message"`
}

func (l *letter) encode() []byte {
	b, err := json.Marshal(l.letterBody)
	if err != nil { // there is nothing in it that JSON does not have
		return nil
	}
	return b
}

// newLetter tells of an event of a knowledge base; nil when webhooks hear nothing of it. d is
// the document it is about, as it is now: nil if that is gone.
func newLetter(tenant, id, uid string, e *granaryv1.Event, d *granaryv1.Document) *letter {
	typ := kb.WebhookEventType(e.GetType())
	if typ == "" {
		return nil
	}
	about := e.GetDetails()
	l := &letter{at: letterAt{id, e.GetRevision()}, id: letterID(uid, strconv.FormatInt(e.GetRevision(), 10)), subject: wire.KBName(id),
		letterBody: letterBody{Type: typ, Timestamp: e.GetTime().AsTime(), Data: letterData{Tenant: tenant, KnowledgeBase: wire.KBName(id),
			Revision: e.GetRevision(), Document: e.GetDocument(), Version: e.GetVersion(), DisplayName: about["display_name"], Origin: about["origin"],
			Reason: about["reason"]}}}
	if e.GetDocument() != "" {
		l.subject = e.GetDocument()
	}
	if d != nil {
		l.Data.DisplayName, l.Data.Origin, l.Data.Metadata = d.GetDisplayName(), d.GetOrigin(), plainMetadata(d)
		if l.Data.Version == 0 {
			l.Data.Version = d.GetVersion()
		}
	}
	if err := e.GetError(); err != nil {
		l.Data.Error = &letterError{err.GetReason(), err.GetMessage()}
	}
	if typ == kb.EventDocumentReady {
		n := int64(d.GetChunkCount())
		if told, err := strconv.ParseInt(about["chunks"], 10, 64); err == nil {
			n = told
		}
		l.Data.Chunks = &n
	}
	return l
}

// newOwnLetter tells of an event of the tenant's; nil when webhooks hear nothing of it.
func newOwnLetter(tenant string, e journal.Event) *letter {
	typ := kb.WebhookEventType(e.Type)
	ev, err := kb.DecodeEvent(e.Type, e.Data)
	gone, ok := ev.(*kb.KBUnregistered)
	if typ == "" || err != nil || !ok {
		return nil
	}
	return &letter{at: letterAt{ownFeed, e.Seq}, id: letterID(gone.UID, "deleted"), subject: wire.KBName(gone.ID),
		letterBody: letterBody{Type: typ, Timestamp: e.Time, Data: letterData{Tenant: tenant, KnowledgeBase: wire.KBName(gone.ID)}}}
}

// sampleLetter is one of a type that tells of nothing that is there.
func sampleLetter(tenant, typ, id string, now time.Time) *letter {
	about := letterData{Tenant: tenant, KnowledgeBase: wire.KBName("example"), Revision: 42}
	subject := about.KnowledgeBase
	if strings.HasPrefix(typ, "document.") {
		about.Document, about.Version, about.DisplayName, about.Origin = wire.DocumentName("example", "example.md"), 1, "example.md", "docs/example.md"
		about.Metadata = map[string]any{"team": "search", "year": 2027}
		subject = about.Document
	}
	switch typ {
	case kb.EventDocumentReady:
		n := int64(3)
		about.Chunks = &n
	case kb.EventDocumentFailed:
		about.Error = &letterError{"MALFORMED", "the document is damaged"}
	case kb.EventKBDeleted:
		about.Revision = 0
	}
	return &letter{id: "msg_test_" + id, subject: subject, letterBody: letterBody{Type: typ, Timestamp: now, Data: about}}
}

// plainMetadata is a document's metadata as JSON has such values.
func plainMetadata(d *granaryv1.Document) map[string]any {
	out := make(map[string]any, len(d.GetMetadata()))
	for key, text := range d.GetMetadata() {
		out[key] = text
	}
	for key, value := range d.GetTypedMetadata() {
		switch v := value.GetValue().(type) {
		case *granaryv1.MetadataValue_Number:
			out[key] = v.Number
		case *granaryv1.MetadataValue_Boolean:
			out[key] = v.Boolean
		}
	}
	return out
}
