package kb

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"net/url"
	"regexp"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/settings"
)

// AddRequest is the input of [KB.Add].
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
	Chunking    *settings.ChunkingConfig
	Limits      settings.Limits
	ExpireAt    time.Time     // absolute expiry; zero means none
	TTL         time.Duration // expiry relative to Now; 0 means none
	Date        time.Time     // the document's own date; zero means none
	Now         time.Time
	// Granted is the knowledge base's allotment of the tenant's storage quota, in bytes. If it is
	// nil, only Limits applies.
	Granted *int64
	// Site and SiteRun identify the website sync that adds the document, if any.
	Site    string
	SiteRun int64
	// Batch is the id shared by documents that are added together, or "".
	Batch string
	// Distinct disables deduplication by source.
	Distinct bool
	// Format is the journal format that the events must [Fit].
	Format int
	// Access is the document's access rule. nil keeps the rule of an existing document.
	Access *AccessRule
	// Verification makes the document a verified answer, or reviews it.
	Verification *Verification

	replaceMetadata bool   // even if Metadata is empty
	replaceDate     bool   // even if Date is zero
	replaceAccess   bool   // even if Access is nil
	decided         growth // of earlier requests that are not applied yet
}

// Addition is the outcome of adding a document.
type Addition struct {
	ID     string
	Events []Event
	// Exists reports that the document already existed with the same bytes, so nothing is processed.
	Exists bool
	// Updated reports that the existing document's name, metadata or expiry changed.
	Updated bool
}

// addContent decides everything about an addition except a change of its access rule.
func (k *KB) addContent(r AddRequest) (Addition, error) {
	if err := r.check(); err != nil {
		return Addition{}, err
	}
	if err := k.Connectors.checkRun(r.Site, r.SiteRun); err != nil {
		return Addition{}, err
	}
	switch {
	case r.Distinct && k.Documents.fromOrigin(r.Origin).Archive() == "": // an imported archive may have added its member already
		return k.addDistinct(r)
	case r.Format == FormatFirst:
		return k.addFirst(r)
	}
	d, id, err := k.resolveTarget(&r)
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
	case r.OnDuplicate != DuplicateNewVersion && d.isUpToDate(r.Source) && !d.changesParsing(r):
		return k.Documents.updateDescription(r, d), nil
	}
	return k.nextVersion(r, d)
}

// pageRuleParameter matches the parameters of a media type that select parts of a web page.
var pageRuleParameter = regexp.MustCompile(`(?i); *(extract|include|exclude)=`)

// changesParsing reports whether the request specifies another charset or other parts of a page than d
// was parsed with, in which case the same bytes are a different text.
func (d *Document) changesParsing(r AddRequest) bool {
	if r.MediaType != "" && pageRuleParameter.MatchString(r.MediaType+d.MediaType) {
		return r.MediaType != d.MediaType
	}
	return strings.Contains(strings.ToLower(r.MediaType), "charset=") && !strings.EqualFold(r.MediaType, d.MediaType)
}

// isUpToDate reports whether the document already has this source and needs no new version. A
// fetched page may have changed since; a page that is still queued for fetching is up to date.
func (d *Document) isUpToDate(s Source) bool {
	if s.SHA256 == "" {
		return s.URL == d.Source.URL && (d.Source.Blob == "" || d.Refetch) && d.State == StateQueued && !d.Running &&
			d.RetryAt.IsZero()
	}
	// Uploading the same bytes again retries a failed or cancelled version.
	return s.SHA256 == d.Source.SHA256 && (s.File == "" || s.File == d.Source.File) && d.State != StateFailed &&
		d.State != StateCancelled
}

// resolveTarget returns the document that a request refers to, or the id for a new one.
//
//   - With an origin: the document with that origin; otherwise the document with the id, if it has
//     no origin yet; otherwise a new one.
//   - With only an id: the document with that id.
//   - With neither: the document with the same bytes and name.
//
// A URL is its own origin, unless the id names an existing document.
func (k *KB) resolveTarget(r *AddRequest) (d *Document, id string, err error) {
	if r.Origin == "" && r.Source.URL != "" && k.Document(r.ID) == nil {
		r.Origin = r.Source.URL
	}
	switch {
	case r.Origin != "":
		d, id = k.Documents.resolveByOrigin(r)
	case r.ID != "":
		d, id = k.Document(r.ID), r.ID
	default:
		id = r.NewID
		d = k.Documents.firstWithBytes(r.Source.SHA256, func(same *Document) bool {
			return same.Name == r.Name && !k.Documents.Expired(same, r.Now) && !k.Access.Hides(same)
		})
	}
	if k.Access.Hides(d) {
		return nil, "", identityTakenError()
	}
	if d != nil && (d.State == StateDeleting || k.Documents.Expired(d, r.Now)) {
		// The document can no longer be reported as existing either.
		return nil, "", erasurePendingError(d)
	}
	return d, id, nil
}

// resolveByOrigin returns the document with the request's origin, or the one with its id and no
// origin. If there is none, it returns a free id.
func (ds *Documents) resolveByOrigin(r *AddRequest) (*Document, string) {
	if d := ds.fromOrigin(r.Origin); d != nil {
		return d, d.ID
	}
	if r.ID == "" {
		return nil, r.NewID
	}
	for _, id := range []string{r.ID, deriveID(r.ID, r.Origin)} {
		d := ds.get(id)
		if d == nil || d.Origin == "" || d.State == StateDeleting && d.Origin == originDigest(r.Origin) {
			return d, id
		}
	}
	return nil, r.NewID
}

// addDistinct adds a document from an archive unchanged. Its id and origin must be unused.
func (k *KB) addDistinct(r AddRequest) (Addition, error) {
	if k.Access.Hides(k.Document(r.ID)) || k.Access.Hides(k.Documents.fromOrigin(r.Origin)) {
		return Addition{}, identityTakenError()
	}
	if d := k.Document(r.ID); d != nil && d.State == StateDeleting {
		return Addition{}, erasurePendingError(d)
	} else if d != nil {
		return Addition{}, duplicateError(d, "a document with this id already exists")
	}
	var events []Event
	if d := k.Documents.fromOrigin(r.Origin); d != nil {
		if d.Origin != d.Source.URL {
			return Addition{}, duplicateError(d, "a document with this origin already exists")
		}
		// d has no origin in the archive and was given its URL by default.
		is := d.description()
		is.Origin = ""
		events = append(events, &DocumentUpdated{ID: d.ID, Description: is})
	}
	a, err := k.addNew(r, cmp.Or(r.ID, r.NewID))
	if err != nil {
		return Addition{}, err
	}
	a.Events = append(events, a.Events...)
	return a, nil
}

// deriveID returns an id for a document whose requested id belongs to another origin.
func deriveID(id, origin string) string {
	const hashed = 8
	sum := sha256.Sum256([]byte(origin))
	if most := 128 - 1 - hashed; len(id) > most {
		id = strings.TrimRight(id[:most], "-._")
	}
	return id + "-" + hex.EncodeToString(sum[:hashed/2])
}

// refuseDuplicate fails if the target document exists, or if any other document has the same bytes.
func (k *KB) refuseDuplicate(r AddRequest, target *Document) error {
	if target != nil {
		return duplicateError(target, "the document already exists")
	}
	same := k.Documents.firstWithBytes(r.Source.SHA256, func(d *Document) bool {
		return !k.Documents.Expired(d, r.Now) && !k.Access.Hides(d)
	})
	if same != nil {
		return duplicateError(same, "a document with the same source already exists")
	}
	return nil
}

func (r *AddRequest) check() error {
	if r.MediaType == RecordType && !Allows(r.Format, FeatureRecords) { // an earlier release would index hidden fields
		return UpgradeUnfinished()
	}
	if r.ID != "" && !ValidDocumentID(r.ID) {
		return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid,
			"%q is not a valid document id", r.ID)
	}
	if err := cmp.Or(checkMetadata("spec.metadata", r.Metadata), checkDate("spec.document_time", r.Date)); err != nil {
		return err
	}
	if err := r.checkExpiry(); err != nil || r.Source.URL == "" {
		return err
	}
	u, err := url.Parse(r.Source.URL)
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Hostname() == "" || u.User != nil {
		return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonURLNotValid,
			"the URL must use http or https, include a host, and contain no credentials")
	}
	return nil
}

// checkExpiry rejects an expiry in the past and converts a TTL to an expiry time.
func (r *AddRequest) checkExpiry() error {
	switch {
	case r.TTL != 0 && (r.TTL < MinRetention || r.TTL > MaxRetention):
		return apierror.InvalidField("spec.ttl", "must be between 1 second and 100 years")
	case r.TTL != 0:
		r.ExpireAt = r.Now.Add(r.TTL)
	case !r.ExpireAt.IsZero() && !r.ExpireAt.After(r.Now):
		return apierror.InvalidField("spec.expire_time", "must be in the future")
	}
	return nil
}

// updateDescription decides a metadata-only update of d. Fields that the request omits are kept.
func (ds *Documents) updateDescription(r AddRequest, d *Document) Addition {
	was, is := d.description(), ds.mergedDescription(r, d)
	a := Addition{ID: d.ID, Exists: true}
	if !was.same(is) {
		a.Events = []Event{&DocumentUpdated{ID: d.ID, Description: is}}
	}

	// A record whose numbers only gain marks has not changed for its sender.
	was.Types, is.Types = was.Types.Unmarked(), is.Types.Unmarked()
	a.Updated = !was.sameContent(is)
	return a
}

// mergedDescription returns the description of d with the request applied.
func (ds *Documents) mergedDescription(r AddRequest, d *Document) Description {
	is := d.description()
	is.Name = cmp.Or(r.Name, is.Name)
	if len(r.Metadata) > 0 || r.replaceMetadata {
		is.Metadata, is.Types = d.withFrontMatter(r.Metadata, r.Types)
	}
	if !r.ExpireAt.IsZero() {
		is.ExpireAt = r.ExpireAt
	}
	if !r.Date.IsZero() || r.replaceDate {
		is.Date = r.Date
	}
	is.Batch = cmp.Or(r.Batch, is.Batch)
	switch {
	case r.Origin != "":
		is.Origin = r.Origin
	case r.Source.URL != "" && is.Origin == d.Source.URL && ds.fromOrigin(r.Source.URL) == nil:
		is.Origin = r.Source.URL // the document now comes from another URL
	}
	return is
}

func (k *KB) addNew(r AddRequest, id string) (Addition, error) {
	if err := k.checkLimits(r, nil); err != nil {
		return Addition{}, err
	}
	return Addition{ID: id, Events: []Event{&DocumentAdded{
		ID:          id,
		Version:     1,
		Name:        r.Name,
		MediaType:   r.MediaType,
		Metadata:    r.Metadata,
		Types:       r.Types,
		Source:      r.Source,
		Origin:      r.Origin,
		OnDuplicate: r.OnDuplicate,
		Chunking:    r.Chunking,
		ExpireAt:    r.ExpireAt,
		Date:        r.Date,
		Site:        r.Site,
		Batch:       r.Batch,
		Access:      r.Access,
	}}}, nil
}

// nextVersion decides the next version of d from a new request.
func (k *KB) nextVersion(r AddRequest, d *Document) (Addition, error) {
	if err := d.checkFileSource(&r); err != nil {
		return Addition{}, err
	}
	if err := k.checkLimits(r, d); err != nil {
		return Addition{}, err
	}
	is := k.Documents.mergedDescription(r, d)
	if r.ExpireAt.IsZero() && !d.keepsExpiry(r) {
		is.ExpireAt = time.Time{}
	}
	if r.Date.IsZero() && !d.has(r.Source) {
		is.Date = time.Time{} // it was the date of other content
	}
	e := &DocumentAdded{
		ID:          d.ID,
		Version:     d.Version + 1,
		Name:        is.Name,
		MediaType:   r.MediaType,
		Metadata:    is.Metadata,
		Types:       is.Types,
		Source:      r.Source,
		Origin:      is.Origin,
		OnDuplicate: r.OnDuplicate,
		Chunking:    r.Chunking,
		ExpireAt:    is.ExpireAt,
		Date:        is.Date,
		Site:        r.Site,
		Batch:       is.Batch,
	}
	var events []Event
	switch {
	case r.Format != FormatFirst && d.refetches(r):
		d.refetch(e)
	case d.State.Pending():
		events = append(events, &DocumentCancelled{ID: d.ID, Version: d.Version})
	}
	return Addition{ID: d.ID, Events: append(events, e)}, nil
}

// keepsExpiry reports whether a next version without its own expiry inherits that of d. It does
// unless a new version was explicitly requested, or both its bytes and its URL differ.
func (d *Document) keepsExpiry(r AddRequest) bool {
	return r.OnDuplicate != DuplicateNewVersion &&
		(r.Source.SHA256 != "" && r.Source.SHA256 == d.Source.SHA256 || r.Source.URL != "" && r.Source.URL == d.Source.URL)
}

// checkFileSource prevents replacing the content of a document created from a file. Such a
// document is deleted with the file, which requires that it keeps the file's bytes.
func (d *Document) checkFileSource(r *AddRequest) error {
	switch {
	case d.Source.File == "" || r.Source.File != "":
		return nil
	case r.Source.SHA256 == "" || r.Source.SHA256 != d.Source.SHA256:
		return stateError(d, "was created from a file, so its content cannot be replaced; delete it first")
	}
	r.Source = d.Source
	return nil
}
