package kb

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"granary.dev/granary/internal/domain/apierror"
)

// UpdateRequest is the input of [KB.UpdateDocument].
type UpdateRequest struct {
	ID       string
	Revision int64 // expected revision of the document; 0 matches any
	Paths    []string
	// Description holds the new values for Paths. Types applies only with "typed_metadata".
	Description
	Now    time.Time
	Access *AccessRule // for the path "access"; nil removes the rule
}

// UpdateDocument decides another description of a document along mask paths. Nothing is
// processed.
func (k *KB) UpdateDocument(r UpdateRequest) ([]Event, error) {
	d, err := k.Find(r.ID)
	if err != nil {
		return nil, err
	}
	if r.Revision != 0 && r.Revision != d.UpdatedSeq {
		return nil, apierror.Errorf(apierror.CodeAborted, apierror.ReasonEtagMismatch,
			"document %q was modified and is now at revision %d; read it again and retry", d.ID, d.UpdatedSeq).
			With("document", d.ID)
	}
	if len(r.Paths) == 0 {
		return nil, apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonFieldMaskInvalid,
			"update_mask must name at least one field")
	}
	is := d.description()
	var events []Event
	for _, path := range r.Paths {
		if path == "access" {
			events, err = k.Access.change(d, r.Access)
		} else {
			err = k.set(&is, d, r, path)
		}
		if err != nil {
			return nil, err
		}
	}
	if !is.same(d.description()) {
		events = append(events, &DocumentUpdated{ID: d.ID, Description: is})
	}
	if err := k.Folders.checkPlacements(events); err != nil {
		return nil, err
	}
	return events, nil
}

func (k *KB) set(is *Description, d *Document, r UpdateRequest, path string) error {
	switch path {
	case "display_name":
		is.Name = r.Name
	case "metadata", "typed_metadata":
		is.Metadata, is.Types = d.withFrontMatter(r.Metadata, r.Types.WithScales(nil, d))
		if !slices.Contains(r.Paths, "typed_metadata") {
			is.Types = typesKept(d, is.Metadata)
		}
		return checkMetadata("document."+path, r.Metadata)
	case "expire_time":
		if !r.ExpireAt.IsZero() && !r.ExpireAt.After(r.Now) {
			return apierror.InvalidField("document.expire_time", "must be in the future")
		}
		is.ExpireAt = r.ExpireAt
	case "document_time":
		is.Date = r.Date
		return checkDate("document.document_time", r.Date)
	case "origin":
		is.Origin = cmp.Or(r.Origin, d.Source.URL)
		holder := k.Documents.fromOrigin(is.Origin)
		if holder == nil || holder.ID == d.ID {
			return nil
		}
		if r.Origin != "" && k.Access.Hides(holder) {
			return identityTakenError()
		}
		if r.Origin != "" {
			return duplicateError(holder, "a document with this origin already exists")
		}
		is.Origin = ""
	default:
		return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonFieldMaskInvalid,
			"update_mask: %q cannot be changed", path).With("path", path)
	}
	return nil
}

// typesKept returns the types of the values whose text is unchanged, so that a read-modify-write
// by a client that ignores types preserves them.
func typesKept(d *Document, metadata map[string]string) ValueTypes {
	types := maps.Clone(d.Types)
	maps.DeleteFunc(types, func(key string, _ ValueType) bool {
		text, found := metadata[key]
		return !found || text != d.Metadata[key]
	})
	return cloneOrNil(types)
}

func checkMetadata(field string, metadata map[string]string) error {
	if len(metadata) > MaxMetadata {
		return apierror.InvalidField(field, "must have at most 64 values, including typed_metadata")
	}
	return nil
}

// MetadataEdit changes some metadata values and leaves the others.
type MetadataEdit struct {
	Set    map[string]string
	Types  ValueTypes // types of the non-string values in Set
	Remove []string

	Origin string // replaces the document's, unless it is empty
	Name   string // likewise
}

// EditMetadata decides a partial update of a document's metadata.
func (k *KB) EditMetadata(id string, e MetadataEdit) ([]Event, error) {
	d, err := k.Find(id)
	if err != nil {
		return nil, err
	}
	texts := make(map[string]string, len(d.Metadata)+len(e.Set))
	types := make(ValueTypes)
	for key, text := range d.Metadata {
		if _, set := e.Set[key]; set || slices.Contains(e.Remove, key) {
			continue
		}
		texts[key] = text
		if typ, typed := d.Types[key]; typed {
			types[key] = typ
		}
	}
	maps.Copy(texts, e.Set)
	maps.Copy(types, e.Types)
	if len(texts) > MaxMetadata {
		return nil, apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid,
			"document %q would have more than %d metadata values", id, MaxMetadata).
			With("document", id)
	}

	paths := []string{"typed_metadata"}
	if e.Origin != "" {
		paths = append(paths, "origin")
	}
	if e.Name != "" {
		paths = append(paths, "display_name")
	}
	return k.UpdateDocument(UpdateRequest{
		ID:          id,
		Paths:       paths,
		Description: Description{Name: e.Name, Origin: e.Origin, Metadata: texts, Types: types},
	})
}

// DeleteDocuments decides the deletion of many documents at once; missing are those that
// are not there.
func (k *KB) DeleteDocuments(ids []string) (events []Event, missing []string, err error) {
	if err := k.Exists(); err != nil {
		return nil, nil, err
	}
	seen := make(map[string]bool, len(ids))
	for _, id := range ids {
		if seen[id] {
			continue
		}
		seen[id] = true
		if _, err := k.Find(id); err != nil {
			missing = append(missing, id)
			continue
		}
		events = append(events, &DocumentDeleteRequested{ID: id})
	}
	return events, missing, nil
}
