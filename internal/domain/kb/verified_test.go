package kb

import (
	"testing"
	"time"

	"granary.dev/granary/internal/domain/apierror"
)

func answerRequest(text string, sources ...string) AddRequest {
	r := ruleRequest("answer", nil)
	r.MediaType, r.Now = "text/markdown", time.Unix(1_800_000_000, 0)
	r.Source.SHA256, r.Source.Blob = text, text
	r.Verification = &Verification{}
	for _, id := range sources {
		r.Verification.Sources = append(r.Verification.Sources, VerifiedSource{ID: id})
	}
	return r
}

// verifyAnswer reports whether the review widens access.
func (f ruleFixture) verifyAnswer(text string, sources ...string) bool {
	f.Helper()
	a, err := f.Add(answerRequest(text, sources...))
	widens := len(f.Access.Widening(a.Events).Documents) > 0
	f.apply(a.Events, err)
	return widens
}

// newAnswerFixture has the verified answer "answer", which is based on "pay" in the folder hr.
func newAnswerFixture(t *testing.T, ruleOfSource func(ruleFixture) *AccessRule) ruleFixture {
	f := newRuleFixture(t)
	f.keepVersions()
	f.upload("pay", "hr", ruleOfSource(f))
	f.finish("pay", 1)
	f.verifyAnswer("first", "pay")
	f.finish("answer", 1)
	return f
}

func noRule(ruleFixture) *AccessRule    { return nil }
func onlyAda(f ruleFixture) *AccessRule { return f.only("user:ada") }

func (f ruleFixture) seesAnswer(r *Reader) bool {
	return f.Access.Policy().Allows(r, f.Document("answer").Access())
}

func TestAVerifiedAnswerFollowsEachRestrictionOfItsSource_L10_INV17(t *testing.T) {
	for name, restrict := range map[string]func(ruleFixture){
		"own rule":    func(f ruleFixture) { f.setAccess("pay", onlyAda(f)) },
		"folder rule": func(f ruleFixture) { f.restrictFolder("hr", onlyAda(f)) },
		"new version": func(f ruleFixture) { f.put("pay", "other", onlyAda(f), nil) },
		"move": func(f ruleFixture) {
			f.restrictFolder("board", onlyAda(f))
			f.move("pay", "board")
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newAnswerFixture(t, noRule)
			f.wantReaders("answer", 1, "ada", "bob")
			if f.Access.InUse() {
				t.Error("a verified answer alone locks editors out of what covers all documents")
			}

			restrict(f)
			f.wantReaders("answer", 1, "ada")
		})
	}
}

func TestOpeningASourceOpensOnlyAnAnswerToTheSameText_L10_M4(t *testing.T) {
	f := newAnswerFixture(t, onlyAda)
	f.setAccess("pay", nil)
	f.wantReaders("answer", 1, "ada", "bob")

	f = newAnswerFixture(t, onlyAda)
	f.put("pay", "redacted", f.only(Everyone), nil)
	f.finish("pay", 1)
	f.wantReaders("answer", 1, "ada")
	if f.Access.Policy().Allows(new(NewReader([]string{"user:bob"})), f.Document("answer").SourceAccess()) {
		t.Error("an export would lose the rule of the source's earlier version")
	}

	if !f.verifyAnswer("second", "pay") {
		t.Error("the review widens access without a warning")
	}
	f.wantReaders("answer", 2) // the first text is still the searchable one
	f.finish("answer", 1)
	f.wantReaders("answer", 2, "ada", "bob")
	f.wantReaders("answer", 1)
}

func TestOnlyOtherContentEndsAVerification_L10(t *testing.T) {
	f := newAnswerFixture(t, noRule)
	sameBytes := uploadRequest("pay", "hr", nil)
	sameBytes.OnDuplicate = DuplicateNewVersion
	a, err := f.Add(sameBytes)
	f.apply(a.Events, err)
	f.finish("pay", 1)
	f.move("pay", "staff")

	undecided := ruleRequest("pay", nil)
	undecided.Source.SHA256 = "other"
	if _, err := f.AddAll([]AddRequest{undecided}); err != nil || !f.Document("answer").IsVerified() {
		t.Fatalf("the same bytes, a move or a dry run ended the verification (%v)", err)
	}

	for _, id := range []string{"pay", "answer"} {
		f.put(id, "other", nil, nil)
		f.finish(id, 1)
		if f.Document("answer").IsVerified() {
			t.Errorf("the answer is still verified after %s has changed", id)
		}
		if f.verifyAnswer(f.Document("answer").Source.SHA256, "pay") || !f.Document("answer").IsVerified() {
			t.Errorf("the review after %s has changed warns, or verifies nothing", id)
		}
	}
}

func TestANewerReaderFlagsAnAnswerOnlyIfItsTextDiffers_L10_K10(t *testing.T) {
	for _, changed := range []bool{false, true} {
		f := newAnswerFixture(t, noRule)
		f.apply(f.Reread("pay", func(string) int { return 1 }))
		f.verifyAnswer("first", "pay") // while the source waits
		f.apply([]Event{
			&DocumentStarted{ID: "pay", Version: 2, Attempt: "again", Stage: StateParsing},
			&DocumentIndexed{ID: "pay", Version: 2, Attempt: "again", Chunks: 1, Changed: changed},
		}, nil)

		if got := f.Document("answer").Verification.HasChangedSource(); got != changed {
			t.Errorf("the text differs: %t, but the answer is flagged: %t", changed, got)
		}
	}
}

func TestErasingASourceHidesItsAnswerUntilAReview_L10(t *testing.T) {
	f := newAnswerFixture(t, noRule)
	f.erase("pay")
	f.add("pay", nil) // another document
	f.wantReaders("answer", 1)
	if !f.seesAnswer(&Reader{MayReview: true}) || !f.Access.SuspendsAnswers() {
		t.Error("editors cannot review the answer")
	}

	f.verifyAnswer("first")
	f.wantReaders("answer", 1, "ada", "bob")
	if f.Access.SuspendsAnswers() {
		t.Error("the answer is still counted as suspended")
	}

	f = newAnswerFixture(t, noRule)
	f.restrictFolder("hr", onlyAda(f))
	f.erase("pay")
	if f.seesAnswer(&Reader{MayReview: true}) {
		t.Error("an editor who could not read the source sees its answer")
	}
}

func TestTheHistoryOfAnAnswerIsHiddenWithItsErasedSource_L10(t *testing.T) {
	f := newAnswerFixture(t, noRule)
	first := f.Revision()
	isShown := func(revision int64) (shown bool) {
		f.Access.As(&Reader{}, func() { shown = f.Access.HistoryFilter()("answer", revision) })
		return shown
	}
	if !isShown(first) {
		t.Fatal("the events of an open answer are hidden")
	}

	f.erase("pay")
	if isShown(first) {
		t.Error("a viewer sees the events of a hidden answer")
	}

	f.verifyAnswer("second")
	f.finish("answer", 1)
	if isShown(first) || !isShown(f.Revision()) {
		t.Error("the review shows the earlier question, or hides the new one")
	}

	events, restored, err := f.RestoreTo(first, []string{"answer"}, false)
	if err != nil || len(events) > 0 || restored[0].Outcome != RestoreNotKept {
		t.Errorf("restoring the first text gives %v, %v, %v", events, restored, err)
	}
}

func TestAnAnswerCanBeRestoredAfterItsOpenSourceHasChanged_L10(t *testing.T) {
	f := newAnswerFixture(t, noRule)
	first := f.Revision()
	f.put("pay", "other", nil, nil)
	f.finish("pay", 1)
	f.verifyAnswer("second", "pay")
	f.finish("answer", 1)

	events, _, err := f.RestoreTo(first, []string{"answer"}, false)
	f.apply(events, err)
	f.finish("answer", 1)
	f.wantReaders("answer", 3, "ada", "bob")
	if f.Access.InUse() || f.Document("answer").IsVerified() {
		t.Error("the restored text has a rule, or counts as verified")
	}
}

func TestATokensFilterMustMatchTheSourcesOfAnAnswer_L10(t *testing.T) {
	f := newAnswerFixture(t, noRule)
	reader := &Reader{Filter: func(d *Document) bool { return d.Metadata["customer"] != "other" }}
	if !f.seesAnswer(reader) {
		t.Error("the answer is hidden although its source matches")
	}

	f.apply(f.EditMetadata("pay", MetadataEdit{Set: map[string]string{"customer": "other"}}))
	if f.seesAnswer(reader) || !f.Access.HoldsMetadata() {
		t.Error("the answer is visible although its source does not match")
	}
}

func TestWhatCannotBeVerified_L10(t *testing.T) {
	f := newAnswerFixture(t, onlyAda)
	for reason, changes := range map[string][]func(*AddRequest){
		apierror.ReasonRequestInvalid: {
			func(r *AddRequest) { r.MediaType = "application/zip" },
			func(r *AddRequest) { r.Verification.ReviewAt = r.Now },
			func(r *AddRequest) { r.Verification.Sources[0].ID = "answer" },
		},
		apierror.ReasonDocumentState:    {func(r *AddRequest) { r.ID = "pay" }},
		apierror.ReasonDocumentNotFound: {func(r *AddRequest) { r.Verification.Sources[0].ID = "missing" }},
	} {
		for i, change := range changes {
			r := answerRequest("second", "pay")
			change(&r)
			if _, err := f.Add(r); !apierror.Is(err, reason) {
				t.Errorf("case %d of %s: %v", i, reason, err)
			}
		}
	}
}
