package kb

import (
	"errors"
	"fmt"
	"time"

	"granary.dev/granary/internal/domain/apierror"
)

// BatchAddError reports which entry of a batch was rejected, and why.
type BatchAddError struct {
	Index int // in the list
	Err   error
}

// Error implements error.
func (e *BatchAddError) Error() string { return fmt.Sprintf("addition %d: %v", e.Index, e.Err) }

// Unwrap returns the reason.
func (e *BatchAddError) Unwrap() error { return e.Err }

// AddAll decides a list of additions atomically, each as [KB.Add] would after the preceding ones.
// The events must be applied together. The error is a *[BatchAddError], or a *[AllotmentShortfall] with the
// storage that the whole list needs beyond the allotment.
func (k *KB) AddAll(list []AddRequest) ([]Addition, error) {
	t := k.beginDryRun()
	defer t.rollBack()
	out := make([]Addition, len(list))
	for i, r := range list {
		r.Granted = nil // checked below for the whole list
		var err error
		if out[i], err = k.Add(r); err == nil {
			err = t.apply(out[i].Events, r)
		}
		if err != nil {
			return nil, &BatchAddError{i, err}
		}
	}
	if err := t.checkAllotment(list); err != nil {
		return nil, err
	}
	return out, nil
}

// AddOutcome is the outcome of one addition of a list. Addition is valid only if Err is nil.
type AddOutcome struct {
	Addition
	Err error
}

// AddEach is like [KB.AddAll], but an addition that is rejected does not affect the others. The error is a
// *[AllotmentShortfall] for all accepted ones together, or has an [AwaitedErasure].
func (k *KB) AddEach(list []AddRequest) ([]AddOutcome, error) {
	t := k.beginDryRun()
	defer t.rollBack()

	out, limit := make([]AddOutcome, len(list)), Records{kb: k}
	for i, r := range list {
		r.Granted = nil // checked below for the whole list
		added, err := k.Add(r)
		if AwaitedErasure(err) != "" {
			return nil, err
		}
		if err == nil {
			err = limit.accept(added.Events)
		}
		if err != nil {
			out[i].Err = err
			continue
		}

		out[i].Addition = added
		if err := t.apply(added.Events, r); err != nil {
			return nil, err
		}
	}

	if err := t.checkAllotment(list); err != nil {
		return nil, err
	}
	return out, nil
}

// dryRun applies the events of additions and rolls them back. This works because documents are
// immutable, and all other state that these events change is derived from them.
type dryRun struct {
	k        *KB
	revision int64
	bytes    int64
	versions versionRetention
	changed  time.Time
	policy   Policy
	load     InitialLoad
	done     []dryRunStep
}

type dryRunStep struct{ before, after *Document }

func (k *KB) beginDryRun() *dryRun {
	k.Verified.isDryRun = true
	return &dryRun{
		k:        k,
		revision: k.revision,
		bytes:    k.StoredBytes(),
		versions: k.Versions.retention,
		changed:  k.changed,
		policy:   k.Access.Policy(),
		load:     k.initialLoad,
	}
}

// checkAllotment checks the storage that the applied additions take against what their requests were granted.
func (t *dryRun) checkAllotment(list []AddRequest) error {
	if len(list) == 0 || list[0].Granted == nil {
		return nil
	}

	if stored, granted := t.k.StoredBytes(), *list[0].Granted; stored > t.bytes && stored > granted {
		return &AllotmentShortfall{More: stored - granted}
	}
	return nil
}

func (t *dryRun) apply(events []Event, r AddRequest) error {
	for _, e := range events {
		id := Subject(e)
		before := t.k.Document(id)
		var members []*Document // which move to another folder with their archive
		if t.k.Access.hasFolderRules() {
			members = t.k.Documents.membersOf(id)
		}

		if err := t.k.Apply(t.k.revision+1, r.Now, e); err != nil {
			return err
		}

		for _, member := range members {
			if now := t.k.Document(member.ID); now.bound != member.bound {
				t.done = append(t.done, dryRunStep{member, now})
			}
		}
		if id != "" { // an import also creates named rules, which belong to the policy
			t.done = append(t.done, dryRunStep{before, t.k.Document(id)})
		}
	}
	return nil
}

func (t *dryRun) rollBack() {
	for i := len(t.done) - 1; i >= 0; i-- {
		t.k.put(t.done[i].after, t.done[i].before)
	}
	t.k.revision, t.k.Versions.retention, t.k.changed = t.revision, t.versions, t.changed
	t.k.initialLoad = t.load
	t.k.Verified.isDryRun = false
	if t.k.Access.state != nil {
		t.k.Access.state.policy, t.k.Access.state.lastChange = t.policy, ruleChange{}
	}
}

// maxRecordsBytes bounds the metadata and access rules in the events of one bulk call. A small request can
// cause large events, because they repeat what the documents already have.
const maxRecordsBytes = 8 << 20

// Records decides the changes of one bulk call. Each is accepted or rejected by itself. Each must concern
// another document, so that it can be decided without applying the earlier ones.
type Records struct {
	Events []Event // of the accepted changes

	kb        *KB
	seen      map[string]struct{}
	origins   map[string]bool // that accepted changes have given to a document
	growth    growth
	bytes     int
	shortfall error
}

// growth is what decided events will add to a knowledge base once they are applied.
type growth struct {
	documents int
	bytes     int64
}

// NewRecords prepares the decision of n changes. The state must not change while the result is in use.
func NewRecords(k *KB, n int) *Records {
	return &Records{kb: k, seen: make(map[string]struct{}, n), origins: make(map[string]bool)}
}

// Upsert is [KB.Add] for a request with an id and no origin. Its metadata and date replace the
// document's even if they are empty.
func (rs *Records) Upsert(r AddRequest) (Addition, error) {
	if err := rs.claim(r.ID); err != nil {
		return Addition{}, err
	}
	r.replaceMetadata = true
	r.replaceDate = true
	r.decided = rs.growth

	a, err := rs.kb.Add(r)
	if short, ok := errors.AsType[*AllotmentShortfall](err); ok { // go on, to learn what all records need
		rs.shortfall, r.Granted = short, nil
		a, err = rs.kb.Add(r)
	}
	if err == nil {
		err = rs.accept(a.Events)
	}
	if err != nil || a.Exists {
		return a, err
	}
	bytes := r.Source.Stored()
	if old := rs.kb.Document(r.ID); old == nil {
		rs.growth.documents++
	} else if !rs.kb.Versions.keepsSource(old) {
		bytes -= old.Source.Stored()
	}
	rs.growth.bytes += max(0, bytes) // freed bytes count only after the commit
	return a, nil
}

// EditMetadata is [KB.EditMetadata]. It reports whether anything changes.
func (rs *Records) EditMetadata(id string, edit MetadataEdit) (changed bool, err error) {
	if err := rs.claim(id); err != nil {
		return false, err
	}
	// The state does not show the earlier changes of this call, so it cannot keep an origin unique.
	if rs.origins[edit.Origin] {
		return false, apierror.InvalidField("origin", "occurs more than once in this call")
	}

	events, err := rs.kb.EditMetadata(id, edit)
	if err == nil {
		err = rs.accept(events)
	}
	if err != nil {
		return false, err
	}

	if edit.Origin != "" {
		rs.origins[edit.Origin] = true
	}
	return len(events) > 0, nil
}

// Shortfall returns a *[AllotmentShortfall] if the events need more storage than was granted.
func (rs *Records) Shortfall() error { return rs.shortfall }

func (rs *Records) claim(id string) error {
	if _, twice := rs.seen[id]; twice {
		return apierror.InvalidField("document_id", "occurs more than once in this call")
	}
	rs.seen[id] = struct{}{}
	return nil
}

func (rs *Records) accept(events []Event) error {
	if len(events) > 0 && rs.bytes > maxRecordsBytes {
		return apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonTooMany,
			"one call can change %d MiB of metadata and access rules; send this record in another call",
			maxRecordsBytes>>20)
	}
	if err := rs.kb.CheckMembers(events); err != nil {
		return err
	}
	for _, e := range events {
		switch e := e.(type) {
		case *DocumentAdded:
			rs.bytes += MetadataBytes(e.Metadata) + e.Access.Size()
		case *DocumentUpdated:
			rs.bytes += MetadataBytes(e.Metadata)
		case *DocumentAccessChanged:
			rs.bytes += e.Access.Size()
		}
	}
	rs.Events = append(rs.Events, events...)
	return nil
}

// MetadataBytes returns the total length of the keys and values.
func MetadataBytes(metadata map[string]string) (n int) {
	for key, text := range metadata {
		n += len(key) + len(text)
	}
	return n
}
