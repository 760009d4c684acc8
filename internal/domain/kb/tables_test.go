package kb

import (
	"reflect"
	"testing"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/settings"
)

func TestADeclarationIsStoredAndErasedWithItsFile_L8(t *testing.T) {
	f := newRuleFixture(t)
	layout := settings.TableLayout{Totals: []string{"World"}}
	f.apply(f.DeclareTable("t.csv", "", settings.TableLayout{NoTotals: true}))
	f.put("t", "a,1", f.only(Everyone), nil)

	events, err := f.DeclareTable("t.csv", "t", layout)
	f.apply(events, err)
	if err := Fit(FormatSixth, events); !apierror.Is(err, apierror.ReasonUpgradeUnfinished) {
		t.Errorf("in format 6: %v", err)
	}

	snapshot, _ := f.FreezePacked()()
	restored, err := Restore(f.ID(), snapshot)
	if err != nil {
		t.Fatal(err)
	}
	want := []TableDeclaration{{Document: "t", Layout: layout}}
	if got := restored.Tables.Declarations(); !reflect.DeepEqual(got, want) {
		t.Errorf("the snapshot has %+v", got)
	}

	f.apply([]Event{&DocumentDeleteRequested{ID: "t"}}, nil)
	Redact(events[0])
	if got := f.Tables.Declarations(); len(got) > 0 || !events[0].(*DocumentTableDeclared).Layout.IsEmpty() {
		t.Errorf("the erasure leaves %+v and %+v", got, events[0])
	}
}

func TestAReadingLastsAsLongAsItsBatch_N5(t *testing.T) {
	f := newRuleFixture(t)
	f.put("t", "a,1", nil, nil)
	f.apply([]Event{&DocumentUpdated{ID: "t", Description: Description{Batch: "b"}}}, nil)

	reading := TableReading{Header: "1", Scales: map[string]PercentScale{"off": ScaleFraction}}
	f.apply(f.RememberReading("b", reading), nil)
	if events := f.RememberReading("b", reading); len(events) > 0 {
		t.Error("the same reading is stored again")
	}

	snapshot, _ := f.FreezePacked()()
	restored, err := Restore(f.ID(), snapshot)
	if err != nil || !restored.TableReading("b").equal(reading) {
		t.Errorf("the snapshot lacks the reading; error %v", err)
	}

	f.apply([]Event{&DocumentDeleteRequested{ID: "t"}}, nil)
	if len(f.Tables.readings) > 0 {
		t.Errorf("the erasure leaves %+v", f.Tables.readings)
	}
}

func TestEarlierFormatsGetNumbersWithoutMarks_H3(t *testing.T) {
	types := ValueTypes{"off": ValueNumber.AsMerged().WithScale(ScaleFraction), "tags": ValueList}
	e := &DocumentUpdated{ID: "t", Description: Description{Types: types}}

	err := Fit(FormatSeventh, []Event{e})
	if err != nil || !reflect.DeepEqual(e.Types, ValueTypes{"off": ValueNumber, "tags": ValueList}) {
		t.Errorf("got %v, %v", e.Types, err)
	}
}
