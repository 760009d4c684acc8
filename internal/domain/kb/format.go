package kb

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"strings"

	"granary.dev/granary/internal/domain/apierror"
)

// A format is what a release can read of journals: kinds of events and their fields. While
// nodes of an earlier release may have to go on with a knowledge base or a tenant, only what
// their format has is written. That release would refuse a kind that it does not know, and
// lose a field as soon as it makes a snapshot.
//
// The state must follow from events alone, so what is held back here is in no snapshot either.
//
// Released formats are frozen. The first new event or field after a release starts the next format:
//   - Add its constant, and raise FormatNewest.
//   - Add a PostgreSQL migration like 00017_format3.sql, and list it in formatFloors in
//     storage/postgres. It locks earlier releases out when the upgrade is finished.
//
// Other code compares no formats: it gives its [Feature] a row in features.go, and asks [Allows].
const (
	FormatFirst   = 1 // of release 4e08b37
	FormatSecond  = 2 // of release 85d7d99
	FormatThird   = 3 // of release 9e7922e8
	FormatFourth  = 4 // of release ea741f59
	FormatFifth   = 5 // of release 6c5257ad
	FormatSixth   = 6 // of release 604a1138
	FormatSeventh = 7 // of release bc0ef38d
	FormatEighth  = 8 // of release 4a5a6428
	FormatNinth   = 9 // unreleased
	FormatNewest  = 9 // the one that this code writes
)

// The released formats have a line for each kind of event, with its fields. They never change.
var (
	//go:embed formats/1.txt
	formatFirst string
	//go:embed formats/2.txt
	formatSecond string
	//go:embed formats/3.txt
	formatThird string
	//go:embed formats/4.txt
	formatFourth string
	//go:embed formats/5.txt
	formatFifth string
	//go:embed formats/6.txt
	formatSixth string
	//go:embed formats/7.txt
	formatSeventh string
	//go:embed formats/8.txt
	formatEighth string

	releasedFormats = map[int]fieldSet{
		FormatFirst:   fieldsOf(formatFirst),
		FormatSecond:  fieldsOf(formatSecond),
		FormatThird:   fieldsOf(formatThird),
		FormatFourth:  fieldsOf(formatFourth),
		FormatFifth:   fieldsOf(formatFifth),
		FormatSixth:   fieldsOf(formatSixth),
		FormatSeventh: fieldsOf(formatSeventh),
		FormatEighth:  fieldsOf(formatEighth),
	}
)

// fieldSet has each kind of event of a format, and "kind field" for each of its fields.
type fieldSet map[string]bool

func fieldsOf(format string) fieldSet {
	out := make(fieldSet)
	for line := range strings.Lines(format) {
		kind, fields, _ := strings.Cut(line, ":")
		out[kind] = true
		for field := range strings.FieldsSeq(fields) {
			out[kind+" "+field] = true
		}
	}
	return out
}

// Fit makes decided events such that a format has all that they say. It leaves out what
// follows from the rest or only spares work later, and refuses what else is too new:
// [apierror.ReasonUpgradeUnfinished].
func Fit(format int, events []Event) error {
	if format >= FormatNewest {
		return nil
	}
	for _, e := range events {
		if format < FormatEighth {
			dropMarks(e)
			dropReader(e)
		}
		if format < FormatFourth {
			dropWithin(e)
		}
		if format < FormatThird {
			dropContentDate(e)
		}
		if format < FormatSecond {
			simplify(e)
		}
	}
	return releasedFormats[max(format, FormatFirst)].check(events)
}

// check refuses events of a kind, or with a field, that the set lacks.
func (s fieldSet) check(events []Event) error {
	for _, e := range events {
		data, err := json.Marshal(e)
		if err != nil {
			return err
		}
		var fields map[string]any
		if err := json.Unmarshal(data, &fields); err != nil {
			return err
		}
		if kind := e.Type(); !s[kind] || !s.fit(kind+" ", fields) {
			return UpgradeUnfinished()
		}
	}
	return nil
}

// UpgradeUnfinished refuses what nodes of the release before could not go on with.
func UpgradeUnfinished() *apierror.Error {
	return apierror.Errorf(
		apierror.CodeFailedPrecondition,
		apierror.ReasonUpgradeUnfinished,
		"this feature is disabled while the upgrade can still be rolled back to the previous release; retry after the upgrade is finished (see granary cluster upgrade)",
	)
}

// fit reports whether the set has all fields of a value.
func (s fieldSet) fit(at string, fields map[string]any) bool {
	for name, v := range fields {
		if !s[at+name] && !s.fitAll(at+name+".", v) {
			return false
		}
	}
	return true
}

func (s fieldSet) fitAll(at string, v any) bool {
	switch v := v.(type) {
	case map[string]any:
		return s.fit(at, v)
	case []any:
		for _, x := range v {
			if !s.fitAll(at, x) {
				return false
			}
		}
		return true
	}
	return v == nil
}

// dropWithin leaves a combined rule with the lists that its named rules have now.
func dropWithin(e Event) {
	drop := func(rule *AccessRule) *AccessRule {
		if rule == nil || rule.Within == nil {
			return rule
		}
		return rule.within(nil)
	}
	switch e := e.(type) {
	case *DocumentAdded:
		e.Access = drop(e.Access)
	case *DocumentAccessChanged:
		e.Access = drop(e.Access)
	}
}

// simplify leaves out what the first release does without.
func simplify(e Event) {
	switch e := e.(type) {
	case *Created:
		e.Model, e.Vectors = "", "" // what it has if nothing is said
	case *DocumentAdded:
		if e.Version > 1 || e.Origin == e.Source.URL {
			e.Origin = "" // see KB.origin
		}
		e.Renewed = false
		e.Source.simplify()
	case *DocumentFetched:
		e.Source.simplify()
	}
}

// simplify forgets what the server of a URL said: it spares a later fetch.
func (s *Source) simplify() { s.MediaType, s.ETag, s.LastModified = "", "", "" }

// addFirst decides as the first release does, while its nodes may answer the same request:
// a document is known by its id, or else by its bytes or URL.
func (k *KB) addFirst(r AddRequest) (Addition, error) {
	r.Origin = ""
	named := k.Document(r.ID)
	if named != nil && (named.State == StateDeleting || k.Documents.Expired(named, r.Now)) {
		return Addition{}, erasurePendingError(named)
	}
	d := named
	if d == nil {
		d = k.Documents.withSource(r)
	}
	switch {
	case d == nil:
		return k.addNew(r, cmp.Or(r.ID, r.NewID))
	case r.OnDuplicate == DuplicateFail:
		return Addition{}, duplicateError(d, "a document with the same id or source already exists")
	case r.OnDuplicate == DuplicateNewVersion, !d.has(r.Source), d.State == StateFailed, d.State == StateCancelled:
		return k.nextVersion(r, d)
	}
	return Addition{ID: d.ID, Exists: true}, nil
}

// withSource gives the oldest document with the same bytes, or from the same URL.
func (ds *Documents) withSource(r AddRequest) (d *Document) {
	if r.Source.SHA256 == "" {
		if d = ds.fromOrigin(r.Source.URL); ds.Expired(d, r.Now) {
			return nil
		}
		return d
	}
	return ds.firstWithBytes(r.Source.SHA256, func(same *Document) bool { return !ds.Expired(same, r.Now) })
}

// has reports whether the document's newest version has this source.
func (d *Document) has(s Source) bool {
	if s.SHA256 != "" {
		return d.Source.SHA256 == s.SHA256
	}
	return s.URL != "" && d.Source.URL == s.URL
}
