package kb

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/settings"
)

// Draft limits. A draft's sources are unclaimed blobs, which stores delete after a day, so a draft
// must expire sooner.
const (
	MaxDrafts        = 100 // per tenant
	MaxDraftSources  = 1000
	MaxDraftBytes    = 4 << 30
	DefaultDraftLife = 20 * time.Hour
	MaxDraftLife     = 23 * time.Hour
)

// Draft is a staged set of sources for a knowledge base. It is not part of the knowledge base's
// state, and nothing in it is durable until it is committed.
type Draft struct {
	ID      string         `json:"id"`
	Name    string         `json:"name,omitempty"`
	Key     string         `json:"key,omitempty"` // idempotency key of the creating request
	Created time.Time      `json:"created"`
	Expires time.Time      `json:"expires"`
	Last    int            `json:"last,omitempty"` // number of the newest source
	Sources []*DraftSource `json:"-"`
}

// DraftSource is a source with the settings of its future document. Values are immutable once in a draft.
type DraftSource struct {
	ID          string                   `json:"id"` // a number, unique within the draft
	Document    string                   `json:"document,omitempty"`
	Origin      string                   `json:"origin,omitempty"`
	Name        string                   `json:"name,omitempty"`
	MediaType   string                   `json:"media_type,omitempty"`
	Metadata    map[string]string        `json:"metadata,omitempty"`
	Types       ValueTypes               `json:"types,omitempty"`
	OnDuplicate OnDuplicate              `json:"on_duplicate,omitempty"`
	Chunking    *settings.ChunkingConfig `json:"chunking,omitempty"`
	ExpireAt    time.Time                `json:"expire_at,omitzero"`
	Date        time.Time                `json:"date,omitzero"`
	TTL         time.Duration            `json:"ttl,omitempty"`
	Source      Source                   `json:"source"`
	Reading     *ParseResult             `json:"reading,omitempty"` // nil until parsed
	Access      *AccessRule              `json:"access,omitempty"`
}

// ParseResult is the result of parsing a source.
type ParseResult struct {
	Blob    string         `json:"blob,omitempty"` // holds the structured text; "" if it could not be stored
	Content Content        `json:"content,omitzero"`
	Text    int64          `json:"text,omitempty"` // bytes
	Took    time.Duration  `json:"took,omitempty"`
	Error   *DocumentError `json:"error,omitempty"`
}

// NewDraftSource validates a request and converts it to a draft source.
func NewDraftSource(r AddRequest) (*DraftSource, error) {
	if err := r.check(); err != nil {
		return nil, err
	}
	if r.Verification != nil {
		return nil, apierror.InvalidField("spec.verification", "cannot be part of a draft; use CreateDocument")
	}

	s := &DraftSource{
		Document:    r.ID,
		Origin:      r.Origin,
		Name:        r.Name,
		MediaType:   r.MediaType,
		Metadata:    r.Metadata,
		Types:       r.Types,
		OnDuplicate: r.OnDuplicate,
		Chunking:    r.Chunking,
		Date:        r.Date,
		Source:      r.Source,
		Access:      r.Access,
	}
	if s.ExpireAt = r.ExpireAt; r.TTL != 0 {
		s.ExpireAt, s.TTL = time.Time{}, r.TTL // counts from the commit
	}
	return s, nil
}

// Request returns the request that adds the source to the knowledge base.
func (s *DraftSource) Request() AddRequest {
	return AddRequest{
		ID:          s.Document,
		Origin:      s.Origin,
		Name:        s.Name,
		MediaType:   s.MediaType,
		Metadata:    s.Metadata,
		Types:       s.Types,
		OnDuplicate: s.OnDuplicate,
		Chunking:    s.Chunking,
		ExpireAt:    s.ExpireAt,
		TTL:         s.TTL,
		Date:        s.Date,
		Source:      s.Source,
		Access:      s.Access,
	}
}

// same reports whether two sources identify the same document.
func (s *DraftSource) same(o *DraftSource) bool {
	from, other := cmp.Or(s.Origin, s.Source.URL), cmp.Or(o.Origin, o.Source.URL)
	switch {
	case from != "" || other != "":
		return from == other
	case s.Document != "" || o.Document != "":
		return s.Document == o.Document
	}
	return s.Source.SHA256 == o.Source.SHA256 && s.Name == o.Name
}

// Size is the sum of the sources' bytes, as far as they are known.
func (d *Draft) Size() (n int64) {
	for _, s := range d.Sources {
		n += s.Source.Size
	}
	return n
}

// Without returns a copy of the draft without the sources that match.
func (d *Draft) Without(match func(*DraftSource) bool) *Draft {
	c := *d
	c.Sources = slices.DeleteFunc(slices.Clone(d.Sources), match)
	return &c
}

// Find returns a source.
func (d *Draft) Find(id string) (*DraftSource, error) {
	for _, s := range d.Sources {
		if s.ID == id {
			return s, nil
		}
	}
	return nil, apierror.Errorf(apierror.CodeNotFound, apierror.ReasonDraftNotFound, "draft %q has no source %q",
		d.ID, id)
}

// Put adds a source and assigns its number. If it replaces a source, it takes that number, and that rule
// unless it has one, and the replaced source is returned. room is the tenant's storage quota in bytes. hidden matches
// the sources that the caller may not see.
func (d *Draft) Put(s *DraftSource, room int64, hidden func(*DraftSource) bool) (replaced *DraftSource, err error) {
	at := slices.IndexFunc(d.Sources, s.same)
	size := d.Size() + s.Source.Size
	if at >= 0 {
		replaced = d.Sources[at]
		size -= replaced.Source.Size
	} else if len(d.Sources) >= MaxDraftSources {
		return nil, apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonTooMany,
			"a draft can contain at most %d sources; commit it and start a new draft", MaxDraftSources)
	}
	switch {
	case hidden(s):
		return nil, lockoutError()
	case replaced != nil && hidden(replaced):
		return nil, identityTakenError()
	case size > room:
		return nil, apierror.Errorf(
			apierror.CodeResourceExhausted,
			apierror.ReasonStorageLimit,
			"the draft would total %d bytes, which exceeds the tenant's storage quota of %d",
			size,
			room,
		).With("limit", fmt.Sprint(room))
	case size > MaxDraftBytes:
		return nil, apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonTooMany,
			"a draft can contain at most %d bytes; commit it and start a new draft", MaxDraftBytes)
	}
	if replaced != nil {
		s.ID, s.Access = replaced.ID, cmp.Or(s.Access, replaced.Access)
		d.Sources = slices.Clone(d.Sources)
		d.Sources[at] = s
		return replaced, nil
	}
	d.Last++
	s.ID = strconv.Itoa(d.Last)
	d.Sources = append(slices.Clip(d.Sources), s)
	return nil, nil
}

// Remove takes a source out and returns it.
func (d *Draft) Remove(id string) (*DraftSource, error) {
	s, err := d.Find(id)
	if err == nil {
		d.Sources = slices.DeleteFunc(slices.Clone(d.Sources), func(o *DraftSource) bool { return o == s })
	}
	return s, err
}

// ReplaceSource replaces a source with its parsed form, unless it was replaced in the meantime.
func (d *Draft) ReplaceSource(was, now *DraftSource) bool {
	at := slices.IndexFunc(d.Sources, func(s *DraftSource) bool { return s.ID == was.ID && s.Source == was.Source })
	if at >= 0 {
		d.Sources = slices.Clone(d.Sources)
		d.Sources[at] = now
	}
	return at >= 0
}

// NoDraft returns the error for a missing draft.
func NoDraft(id string) error {
	return apierror.Errorf(apierror.CodeNotFound, apierror.ReasonDraftNotFound,
		"draft %q does not exist; it may have expired, or been committed or deleted", id)
}
