package kb_test

import (
	"fmt"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
)

func TestUpdateDocumentChangesWhatItsMaskNamesAndNothingElse_K1(t *testing.T) {
	end := epoch.Add(time.Hour)
	metadata, types := map[string]string{"team": "a", "rank": "7"}, kb.ValueTypes{"rank": kb.ValueNumber}
	for _, c := range []struct {
		paths []string
		to    kb.Description
		want  kb.Description
	}{
		{[]string{"display_name"}, kb.Description{Name: "new"}, kb.Description{
			Name:     "new",
			Origin:   "o",
			Metadata: metadata,
			Types:    types,
			ExpireAt: end,
		}},
		{[]string{"display_name"}, kb.Description{}, kb.Description{
			Origin:   "o",
			Metadata: metadata,
			Types:    types,
			ExpireAt: end,
		}},
		{[]string{"expire_time"}, kb.Description{Name: "new"}, kb.Description{
			Name:     "n",
			Origin:   "o",
			Metadata: metadata,
			Types:    types,
		}},
		{[]string{"origin"}, kb.Description{Origin: "p"}, kb.Description{
			Name:     "n",
			Origin:   "p",
			Metadata: metadata,
			Types:    types,
			ExpireAt: end,
		}},
		{[]string{"origin", "metadata"}, kb.Description{}, kb.Description{Name: "n", ExpireAt: end}},
		// A client without typed metadata writes back what it read, with one value changed.
		{[]string{"metadata"}, kb.Description{Metadata: map[string]string{"team": "b", "rank": "7"}},
			kb.Description{
				Name:     "n",
				Origin:   "o",
				Metadata: map[string]string{"team": "b", "rank": "7"},
				Types:    types,
				ExpireAt: end,
			}},
		{[]string{"metadata"}, kb.Description{Metadata: map[string]string{"rank": "8"}},
			kb.Description{Name: "n", Origin: "o", Metadata: map[string]string{"rank": "8"}, ExpireAt: end}},
		{[]string{"metadata", "typed_metadata"}, kb.Description{Metadata: map[string]string{"rank": "7"}},
			kb.Description{Name: "n", Origin: "o", Metadata: map[string]string{"rank": "7"}, ExpireAt: end}},
	} {
		env := active(t)
		env.add(kb.AddRequest{
			ID:       "a",
			Name:     "n",
			Origin:   "o",
			Metadata: metadata,
			Types:    types,
			ExpireAt: end,
			Source:   bytesOf("1"),
			Now:      epoch,
		})
		ready := env.bring("a", kb.StateReady)
		env.do(env.k.UpdateDocument(kb.UpdateRequest{
			ID:          "a",
			Revision:    ready.UpdatedSeq,
			Paths:       c.paths,
			Description: c.to,
			Now:         epoch,
		}))
		d := env.k.Document("a")
		got := kb.Description{
			Name:     d.Name,
			Origin:   d.Origin,
			Metadata: d.Metadata,
			Types:    d.Types,
			ExpireAt: d.ExpireAt,
		}
		if image(t, got) != image(t, c.want) {
			t.Errorf("%v: got %s, wanted %s", c.paths, image(t, got), image(t, c.want))
		}
		if d.State != kb.StateReady || d.Live != ready.Live || d.Version != 1 || d.UpdatedSeq != env.k.Revision() {
			t.Errorf("%v: it is %s", c.paths, image(t, d))
		}
		if events, err := env.k.UpdateDocument(
			kb.UpdateRequest{ID: "a", Paths: c.paths, Description: c.to, Now: epoch},
		); err != nil ||
			len(events) > 0 {
			t.Errorf("%v a second time: %d events, %v", c.paths, len(events), err)
		}
	}
}

func TestUpdateDocumentRejectsInvalidUpdates_K1(t *testing.T) {
	env := active(t)
	env.add(kb.AddRequest{ID: "a", Origin: "o", Source: bytesOf("1")})
	env.add(kb.AddRequest{ID: "b", Source: kb.Source{URL: pageURL}})
	many := make(map[string]string)
	for i := range kb.MaxMetadata + 1 {
		many[fmt.Sprint(i)] = ""
	}
	for _, c := range []struct {
		r      kb.UpdateRequest
		code   apierror.Code
		reason string
	}{
		{kb.UpdateRequest{ID: "nobody", Paths: []string{"display_name"}}, apierror.CodeNotFound, apierror.ReasonDocumentNotFound},
		{kb.UpdateRequest{ID: "a"}, apierror.CodeInvalidArgument, apierror.ReasonFieldMaskInvalid},
		{kb.UpdateRequest{ID: "a", Paths: []string{"version"}}, apierror.CodeInvalidArgument, apierror.ReasonFieldMaskInvalid},
		{kb.UpdateRequest{ID: "a", Paths: []string{"display_name"}, Revision: 1}, apierror.CodeAborted, apierror.ReasonEtagMismatch},
		{kb.UpdateRequest{ID: "a", Paths: []string{"expire_time"}, Description: kb.Description{ExpireAt: epoch}, Now: epoch}, apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid},
		{kb.UpdateRequest{ID: "a", Paths: []string{"metadata"}, Description: kb.Description{Metadata: many}}, apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid},
		{kb.UpdateRequest{ID: "b", Paths: []string{"origin"}, Description: kb.Description{Origin: "o"}}, apierror.CodeAlreadyExists, apierror.ReasonDocumentDuplicate},
		{kb.UpdateRequest{ID: "a", Paths: []string{"origin"}, Description: kb.Description{Origin: pageURL}}, apierror.CodeAlreadyExists, apierror.ReasonDocumentDuplicate},
	} {
		events, err := env.k.UpdateDocument(c.r)
		refused(t, err, c.code, c.reason)
		if len(events) > 0 {
			t.Errorf("events beside the error %v", err)
		}
	}
	// A page without an origin of its own comes from its URL.
	env.do(env.k.UpdateDocument(kb.UpdateRequest{
		ID:          "b",
		Paths:       []string{"origin"},
		Description: kb.Description{Origin: "p"},
	}))
	env.do(env.k.UpdateDocument(kb.UpdateRequest{ID: "b", Paths: []string{"origin"}}))
	if d := env.k.Document("b"); d.Origin != pageURL {
		t.Errorf("the page comes from %q", d.Origin)
	}
}

func TestDeletingManyDocumentsNamesThoseThatAreNotThere_K1(t *testing.T) {
	env := active(t)
	for _, id := range []string{"a", "b", "c"} {
		env.add(kb.AddRequest{ID: id})
	}
	env.do(env.k.DeleteDocument("c"))
	events, missing, err := env.k.DeleteDocuments([]string{"a", "c", "nobody", "a", "b"})
	env.do(events, err)
	if fmt.Sprint(missing) != "[c nobody]" || env.k.Documents.Count(kb.StateDeleting) != 3 || len(events) != 2 {
		t.Errorf("missing %v, %d deleted with %d events", missing, env.k.Documents.Count(kb.StateDeleting), len(events))
	}
}

func TestTheStartOfTheRetentionStaysUnlessItIsNamed_I3(t *testing.T) {
	month, year := 30*24*time.Hour, 365*24*time.Hour
	last := kb.Retention{MaxAge: year, From: kb.FromLastVersion}
	for _, c := range []struct {
		name  string
		was   kb.Retention
		paths []string
		to    kb.Retention
		want  kb.Retention
	}{
		{"only the period", last, []string{"retention.max_age"}, kb.Retention{MaxAge: month}, kb.Retention{
			MaxAge: month,
			From:   kb.FromLastVersion,
		}},
		{"all of it, without a start", last, []string{"retention"}, kb.Retention{MaxAge: month}, kb.Retention{
			MaxAge: month,
			From:   kb.FromLastVersion,
		}},
		{"all of it", last, []string{"retention"}, kb.Retention{MaxAge: month, From: kb.FromCreation}, kb.Retention{
			MaxAge: month,
			From:   kb.FromCreation,
		}},
		{"only the start", last, []string{"retention.from"}, kb.Retention{From: kb.FromCreation}, kb.Retention{
			MaxAge: year,
			From:   kb.FromCreation,
		}},
		{"for ever", last, []string{"retention"}, kb.Retention{}, kb.Retention{}},
		{"no period", last, []string{"retention.max_age"}, kb.Retention{}, kb.Retention{}},
		{"the first one", kb.Retention{}, []string{"retention.max_age"}, kb.Retention{MaxAge: month}, kb.Retention{
			MaxAge: month,
			From:   kb.FromCreation,
		}},
		{"both, one by one", kb.Retention{}, []string{"retention.from", "retention.max_age"}, last, last},
	} {
		env := newTestEnv(t)
		env.do(env.k.Create("uid", kb.Patch{Retention: c.was}))
		env.do(env.k.Update("", kb.Patch{Retention: c.to}, c.paths))
		if got := env.k.Documents.Retention(); got != c.want {
			t.Errorf("%s: %+v, wanted %+v", c.name, got, c.want)
		}
	}
	_, err := active(
		t,
	).k.Update(
		"",
		kb.Patch{Retention: kb.Retention{From: kb.FromLastVersion}},
		[]string{"retention.from"},
	)
	refused(t, err, apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid)
}
