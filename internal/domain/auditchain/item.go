package auditchain

import (
	"time"

	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/storeapi"
)

// Format names the format of an export: lines of JSON, each one Item.
const Format = "granary audit 1"

// Item is one line of an export; exactly one field is set. An export consists of the header, the
// checkpoints, each journal (owner row, events, owner row again), each stream (head, records), and
// the end marker.
type Item struct {
	Header     *Header     `json:"header,omitempty"`
	Checkpoint *Checkpoint `json:"checkpoint,omitempty"`
	Journal    *Journal    `json:"journal,omitempty"`
	Event      *Event      `json:"event,omitempty"`
	JournalEnd *Journal    `json:"journal_end,omitempty"`
	Stream     *Stream     `json:"stream,omitempty"`
	Access     *Access     `json:"access,omitempty"`
	Unreadable *Unreadable `json:"unreadable,omitempty"`
	End        *End        `json:"end,omitempty"`
}

// Header begins an export.
type Header struct {
	Format     string    `json:"format"`
	Tenant     string    `json:"tenant"` // the scope, see [storeapi.AuditScope]
	Time       time.Time `json:"time"`
	PublicKeys string    `json:"public_keys"` // PEM; an auditor should obtain them independently
	// Checkpoints is the number of the last checkpoint, Hash is its hash.
	Checkpoints int64  `json:"checkpoints"`
	Hash        []byte `json:"hash,omitempty"`
}

// Checkpoint is a signed checkpoint.
type Checkpoint struct {
	Number    int64  `json:"number"`
	Body      []byte `json:"body"`
	KeyID     string `json:"key_id"`
	Signature []byte `json:"signature"`
}

// Journal is the owner row of a grain, before and after its events.
type Journal struct {
	Kind   string `json:"kind"`
	ID     string `json:"id"`
	Head   int64  `json:"head"`
	Hash   []byte `json:"hash,omitempty"`
	Erased int64  `json:"erased,omitempty"`
	Anchor []byte `json:"anchor,omitempty"`
	// Former is the last sequence number that belongs to a previous tenant with the same name.
	Former int64 `json:"former,omitempty"`
	// Snapshot is the sequence number of the stored snapshot, and SnapshotHash the event hash
	// recorded in it.
	Snapshot     int64  `json:"snapshot,omitempty"`
	SnapshotHash []byte `json:"snapshot_hash,omitempty"`
}

// Event is an event of the preceding Journal item.
type Event struct {
	Seq        int64     `json:"seq"`
	Time       time.Time `json:"time"`
	Type       string    `json:"type"`
	Principal  string    `json:"principal,omitempty"`
	Remote     string    `json:"remote,omitempty"`
	RequestID  string    `json:"request_id,omitempty"`
	Data       []byte    `json:"data,omitempty"`
	DataSHA256 []byte    `json:"data_sha256,omitempty"` // instead of the data, in an export without it
	Hash       []byte    `json:"hash,omitempty"`
}

// Stream is the head of a stream of accesses, before its records.
type Stream struct {
	Stream string `json:"stream"`
	Seq    int64  `json:"seq"`
	Hash   []byte `json:"hash"`
}

// Access is a record of the preceding Stream item.
type Access struct {
	Seq        int64     `json:"seq"`
	Time       time.Time `json:"time"`
	Phase      string    `json:"phase,omitempty"`
	Principal  string    `json:"principal,omitempty"`
	Credential string    `json:"credential,omitempty"`
	KeyID      string    `json:"key_id,omitempty"`
	Method     string    `json:"method,omitempty"`
	Resource   string    `json:"resource,omitempty"`
	Remote     string    `json:"remote,omitempty"`
	RequestID  string    `json:"request_id,omitempty"`
	Code       string    `json:"code"`
	Reason     string    `json:"reason,omitempty"`
	DurationUS int64     `json:"duration_us"`
	Count      int64     `json:"count"`
	Hash       []byte    `json:"hash"`
}

// Unreadable is a row that fails decryption or its checksum. For a block of compacted records, Seq
// is the last of them.
type Unreadable struct {
	Chain string `json:"chain"`
	Seq   int64  `json:"seq"`
	// Redacted marks an event that was redacted, although no deletion follows it.
	Redacted bool `json:"redacted,omitempty"`
}

// End is the end marker. An export without it is truncated.
type End struct {
	Items int64 `json:"items"` // number of preceding items
}

func exportEvent(e storeapi.Event, data bool) *Event {
	out := &Event{
		Seq:       e.Seq,
		Time:      e.Time,
		Type:      e.Type,
		Principal: e.Principal,
		Remote:    e.Remote,
		RequestID: e.RequestID,
		Hash:      e.Hash,
	}

	// No hash covers what remains of a redacted event, so an export does not vouch for it.
	if data && !event.HasSecret(e.Type, e.Data) && !storeapi.IsRedacted(e.Type, e.Data) {
		out.Data = e.Data
	} else {
		out.DataSHA256 = storeapi.DataHash(e.Type, e.Data)
	}
	return out
}

func (e *Event) link(prev []byte, id storeapi.Identity) []byte {
	data := e.DataSHA256
	if data == nil && !storeapi.IsRedacted(e.Type, e.Data) { // such data is forged, see exportEvent
		data = storeapi.DataHash(e.Type, e.Data)
	}
	return storeapi.LinkData(prev, id, storeapi.Event{
		Seq:       e.Seq,
		Time:      e.Time,
		Type:      e.Type,
		Principal: e.Principal,
		Remote:    e.Remote,
		RequestID: e.RequestID,
	}, data)
}

func exportAccess(a storeapi.Access) *Access {
	return &Access{
		Seq:        a.Seq,
		Time:       a.Time,
		Phase:      a.Phase,
		Principal:  a.Principal,
		Credential: a.Credential,
		KeyID:      a.KeyID,
		Method:     a.Method,
		Resource:   a.Resource,
		Remote:     a.Remote,
		RequestID:  a.RequestID,
		Code:       a.Code,
		Reason:     a.Reason,
		DurationUS: a.Duration.Microseconds(),
		Count:      a.Count,
		Hash:       a.Hash,
	}
}

func (a *Access) link(prev []byte, tenant, stream string) []byte {
	return storeapi.LinkAccess(prev, storeapi.Access{
		Tenant:     tenant,
		Stream:     stream,
		Seq:        a.Seq,
		Time:       a.Time,
		Phase:      a.Phase,
		Principal:  a.Principal,
		Credential: a.Credential,
		KeyID:      a.KeyID,
		Method:     a.Method,
		Resource:   a.Resource,
		Remote:     a.Remote,
		RequestID:  a.RequestID,
		Code:       a.Code,
		Reason:     a.Reason,
		Duration:   time.Duration(a.DurationUS) * time.Microsecond,
		Count:      a.Count,
	})
}

func exportJournal(o storeapi.Owner) *Journal {
	return &Journal{
		Kind:   o.Identity.Kind,
		ID:     o.Identity.ID,
		Head:   o.Head,
		Hash:   o.Hash,
		Erased: o.Erased,
		Anchor: o.Anchor,
		Former: o.Former,
	}
}
