package kb

import (
	"crypto/sha256"
	"encoding/hex"
	"net/url"
	"strings"
	"time"
)

// AddRequest is what [KB.Add] needs.
type AddRequest struct {
	ID          string // chosen by the caller, or ""
	NewID       string // used when ID is empty
	Origin      string // path or address the document comes from, or ""
	Name        string
	MediaType   string
	Metadata    map[string]string
	Types       ValueTypes
	Source      Source
	OnDuplicate OnDuplicate
	Chunking    *ChunkingConfig
	Limits      Limits
	ExpireAt    time.Time     // end of its time; the zero time: none of its own
	TTL         time.Duration // the same, from now; 0: none
	Now         time.Time
	// Granted is how many bytes the knowledge base may hold, out of its tenant's storage;
	// nil: as many as Limits allow.
	Granted *int64
	// Site is whose run, of number SiteRun, brings the document; "": somebody else does.
	Site    string
	SiteRun int64
	// Batch is what the documents have in common that are added together, or "".
	Batch string
	// Distinct: a document of its own, whoever has the same source.
	Distinct bool
	// Format is what the events have to [Fit].
	Format int
}

// Addition is what becomes of a document that is added.
type Addition struct {
	ID     string
	Events []Event
	// There: the document was there with the same bytes, and nothing is processed.
	There bool
	// Updated: it was there, and its name, metadata or expiry are new.
	Updated bool
}

// Add decides what becomes of a document: a new one, the next version of one that is
// there, or the same with another description. See [KB.meant] for which document it is.
func (k *KB) Add(r AddRequest) (Addition, error) {
	if err := k.Exists(); err != nil {
		return Addition{}, err
	}
	if err := r.check(); err != nil {
		return Addition{}, err
	}
	if err := k.checkSiteRun(r.Site, r.SiteRun); err != nil {
		return Addition{}, err
	}
	switch {
	case r.Distinct:
		return k.addDistinct(r)
	case r.Format == FormatFirst:
		return k.addFirst(r)
	}
	d, id, err := k.meant(&r)
	if err != nil {
		return Addition{}, err
	}
	if r.OnDuplicate == DuplicateFail {
		if err := k.refuseDuplicate(r, d); err != nil {
			return Addition{}, err
		}
	}
	switch {
	case d == nil:
		return k.addNew(r, id)
	case r.OnDuplicate != DuplicateNewVersion && d.answers(r.Source) && !d.readsOtherwise(r):
		return k.describe(r, d), nil
	}
	return k.nextVersion(r, d)
}

// readsOtherwise reports whether the request names a charset that d was not read in: the same
// bytes are another text then.
func (d *Document) readsOtherwise(r AddRequest) bool {
	return strings.Contains(strings.ToLower(r.MediaType), "charset=") && !strings.EqualFold(r.MediaType, d.MediaType)
}

// answers reports whether the document needs no new version to have this source. A
// page may have changed since it was fetched; one that waits to be fetched has not.
func (d *Document) answers(s Source) bool {
	if s.SHA256 == "" {
		return s.URL == d.Source.URL && (d.Source.Blob == "" || d.Refetch) && d.State == StateQueued && !d.Running && d.RetryAt.IsZero()
	}
	// Sending the same bytes again is how people retry.
	return s.SHA256 == d.Source.SHA256 && (s.File == "" || s.File == d.Source.File) && d.State != StateFailed && d.State != StateCancelled
}

// meant finds the document that a request is about, or the id of a new one.
//
//  1. With an origin: the document with this origin. If there is none, the one with the
//     id, provided that it has no origin yet. Else a new one.
//  2. With an id only: the one with this id.
//  3. With neither: the one with the same bytes and name.
//
// A URL is its own origin, unless the id names a document that is there.
func (k *KB) meant(r *AddRequest) (d *Document, id string, err error) {
	if r.Origin == "" && r.Source.URL != "" && k.Document(r.ID) == nil {
		r.Origin = r.Source.URL
	}
	switch {
	case r.Origin != "":
		d, id = k.fromThere(r)
	case r.ID != "":
		d, id = k.Document(r.ID), r.ID
	default:
		id = r.NewID
		k.withBytes(r.Source.SHA256, func(same *Document) bool {
			if same.Name == r.Name && !k.Expired(same, r.Now) {
				d = same
			}
			return d == nil
		})
	}
	if d != nil && (d.State == StateDeleting || k.Expired(d, r.Now)) {
		// Not even "it is there" is true of it any more.
		return nil, "", stateError(d, "is being deleted")
	}
	return d, id, nil
}

// fromThere finds the document that comes from the request's origin, or would if it
// said where it comes from; and else an id that is free.
func (k *KB) fromThere(r *AddRequest) (*Document, string) {
	if d := k.fromOrigin(r.Origin); d != nil {
		return d, d.ID
	}
	if r.ID == "" {
		return nil, r.NewID
	}
	for _, id := range []string{r.ID, idFrom(r.ID, r.Origin)} {
		d := k.Document(id)
		if d == nil || d.Origin == "" || d.Origin == r.Origin { // the last is on its way out
			return d, id
		}
	}
	return nil, r.NewID
}

// addDistinct adds a document of an archive as it was: nobody else may have its id or origin.
func (k *KB) addDistinct(r AddRequest) (Addition, error) {
	if d := k.Document(r.ID); d != nil {
		return Addition{}, duplicateError(d, "a document with this id already exists")
	}
	var events []Event
	if d := k.fromOrigin(r.Origin); d != nil {
		if d.Origin != d.Source.URL {
			return Addition{}, duplicateError(d, "a document with this origin already exists")
		}
		// That one has no origin in the archive, and got its URL for want of another.
		is := d.description()
		is.Origin = ""
		events = append(events, &DocumentUpdated{ID: d.ID, Description: is})
	}
	a, err := k.addNew(r, firstOf(r.ID, r.NewID))
	if err != nil {
		return Addition{}, err
	}
	a.Events = append(events, a.Events...)
	return a, nil
}

// idFrom makes an id for a document whose id is taken by one from elsewhere.
func idFrom(id, origin string) string {
	const hashed = 8
	sum := sha256.Sum256([]byte(origin))
	if most := 128 - 1 - hashed; len(id) > most {
		id = strings.TrimRight(id[:most], "-._")
	}
	return id + "-" + hex.EncodeToString(sum[:hashed/2])
}

func firstOf(a, b string) string {
	if a != "" {
		return a
	}
	return b
}

// refuseDuplicate refuses the document that is meant, and bytes that any other has.
func (k *KB) refuseDuplicate(r AddRequest, meant *Document) (err error) {
	if meant != nil {
		return duplicateError(meant, "the document already exists")
	}
	k.withBytes(r.Source.SHA256, func(same *Document) bool {
		if !k.Expired(same, r.Now) {
			err = duplicateError(same, "a document with the same source already exists")
		}
		return err == nil
	})
	return err
}

func (r *AddRequest) check() error {
	if r.ID != "" && !ValidDocumentID(r.ID) {
		return Errorf(CodeInvalidArgument, ReasonRequestInvalid, "%q is not a valid document id", r.ID)
	}
	if err := checkMetadata("spec.metadata", r.Metadata); err != nil {
		return err
	}
	if err := r.checkExpiry(); err != nil || r.Source.URL == "" {
		return err
	}
	u, err := url.Parse(r.Source.URL)
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Hostname() == "" || u.User != nil {
		return Errorf(CodeInvalidArgument, ReasonURLNotValid, "the URL must use http or https, include a host, and contain no credentials")
	}
	return nil
}

// checkExpiry refuses an end that has passed, and makes a lifetime one.
func (r *AddRequest) checkExpiry() error {
	switch {
	case r.TTL != 0 && (r.TTL < MinRetention || r.TTL > MaxRetention):
		return invalidField("spec.ttl", "must be between 1 second and 100 years")
	case r.TTL != 0:
		r.ExpireAt = r.Now.Add(r.TTL)
	case !r.ExpireAt.IsZero() && !r.ExpireAt.After(r.Now):
		return invalidField("spec.expire_time", "must be in the future")
	}
	return nil
}

// describe decides a change of what is said of d; the request leaves out what stays.
func (k *KB) describe(r AddRequest, d *Document) Addition {
	was, is := d.description(), k.described(r, d)
	a := Addition{ID: d.ID, There: true, Updated: !was.alike(is)}
	if !was.same(is) {
		a.Events = []Event{&DocumentUpdated{ID: d.ID, Description: is}}
	}
	return a
}

// described is what is said of d after a request.
func (k *KB) described(r AddRequest, d *Document) Description {
	is := d.description()
	is.Name = firstOf(r.Name, is.Name)
	if len(r.Metadata) > 0 {
		is.Metadata, is.Types = r.Metadata, r.Types
	}
	if !r.ExpireAt.IsZero() {
		is.ExpireAt = r.ExpireAt
	}
	is.Batch = firstOf(r.Batch, is.Batch)
	switch {
	case r.Origin != "":
		is.Origin = r.Origin
	case r.Source.URL != "" && is.Origin == d.Source.URL && k.fromOrigin(r.Source.URL) == nil:
		is.Origin = r.Source.URL // it comes from another page by now
	}
	return is
}

func (k *KB) addNew(r AddRequest, id string) (Addition, error) {
	if err := k.checkLimits(r, nil); err != nil {
		return Addition{}, err
	}
	return Addition{ID: id, Events: []Event{&DocumentAdded{ID: id, Version: 1, Name: r.Name, MediaType: r.MediaType,
		Metadata: r.Metadata, Types: r.Types, Source: r.Source, Origin: r.Origin, OnDuplicate: r.OnDuplicate,
		Chunking: r.Chunking, ExpireAt: r.ExpireAt, Site: r.Site, Batch: r.Batch}}}, nil
}

// nextVersion decides the next version of d from a new request.
func (k *KB) nextVersion(r AddRequest, d *Document) (Addition, error) {
	if err := d.keepsFile(&r); err != nil {
		return Addition{}, err
	}
	if err := k.checkLimits(r, d); err != nil {
		return Addition{}, err
	}
	is := k.described(r, d)
	if r.ExpireAt.IsZero() && !d.keepsExpiry(r) {
		is.ExpireAt = time.Time{}
	}
	e := &DocumentAdded{ID: d.ID, Version: d.Version + 1, Name: is.Name, MediaType: r.MediaType, Metadata: is.Metadata, Types: is.Types,
		Source: r.Source, Origin: is.Origin, OnDuplicate: r.OnDuplicate, Chunking: r.Chunking, ExpireAt: is.ExpireAt, Site: r.Site, Batch: is.Batch}
	var events []Event
	switch {
	case r.Format != FormatFirst && d.refetches(r):
		d.refetch(e)
	case d.State.Pending():
		events = append(events, &DocumentCancelled{ID: d.ID, Version: d.Version})
	}
	return Addition{ID: d.ID, Events: append(events, e)}, nil
}

// keepsExpiry reports whether the next version has the end of d when it has none of its
// own: it does unless it was asked for, or brings other bytes than a page that changed.
func (d *Document) keepsExpiry(r AddRequest) bool {
	return r.OnDuplicate != DuplicateNewVersion &&
		(r.Source.SHA256 != "" && r.Source.SHA256 == d.Source.SHA256 || r.Source.URL != "" && r.Source.URL == d.Source.URL)
}
