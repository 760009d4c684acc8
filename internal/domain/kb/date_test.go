package kb_test

import (
	"testing"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

func TestDatesInNames_L5(t *testing.T) {
	for name, want := range map[string]string{
		"travel-policy-2025.md": "2025-01-01", "minutes_2024-03-14.docx": "2024-03-14", "scan 20240314.pdf": "2024-03-14",
		"log-20240314T093000Z.txt": "2024-03-14", "Protokoll 14.03.2024": "2024-03-14", "Report, March 2024": "2024-03-01",
		"14 Sept 2024": "2024-09-14", "March 14, 2024": "2024-03-14", "2024/03/notes.md": "2024-03-01", "Q3 2024": "2024-07-01",
		"2024-Q4": "2024-10-01", "budget FY2022": "2022-01-01", "plan 2019-2023": "2023-01-01", "2024-02-31": "2024-01-01",
		"summary 2024": "2024-01-01", "order-120245": "", "QX2024": "", "1920x1080.png": "", "keys.md": "",
	} {
		got := ""
		if date := kb.DateInName(name); !date.IsZero() {
			got = date.Format(time.DateOnly)
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", name, got, want)
		}
	}
}

func TestTheSourcesOfADateHaveAnOrder_L5(t *testing.T) {
	year := func(y int) time.Time { return time.Date(y, 1, 1, 0, 0, 0, 0, time.UTC) }
	d := &kb.Document{Created: year(2026), Date: year(2001), Name: "a-2002.md", Source: kb.Source{LastModified: "Sat, 01 Jan 2005 00:00:00 GMT"},
		Content: kb.Content{Date: year(2003), Title: "Plan 2004"}}
	for i, remove := range []func(){
		func() { d.Date = time.Time{} }, func() { d.Name = "rfc-2045.txt" }, func() { d.Content.Date = time.Time{} },
		func() { d.Content.Title = "" }, func() { d.Source.LastModified = "" },
	} {
		if got := d.OwnDate(&d.Content); !got.Equal(year(2001 + i)) {
			t.Errorf("step %d: got %v", i, got)
		}
		remove()
	}
	if got := d.OwnDate(&d.Content); !got.IsZero() {
		t.Errorf("a document without a date has %v", got)
	}
}

func TestEarlierFormatsDropTheDateOfPropertiesAndRefuseOneThatIsSet(t *testing.T) {
	date := time.Date(2024, 3, 14, 0, 0, 0, 0, time.UTC)
	indexed := &kb.DocumentIndexed{ID: "a", Content: kb.Content{Date: date}}
	if err := kb.Fit(kb.FormatSecond, []kb.Event{indexed}); err != nil || !indexed.Content.Date.IsZero() {
		t.Errorf("date %v, error %v", indexed.Content.Date, err)
	}
	if err := kb.Fit(kb.FormatSecond, []kb.Event{&kb.DocumentAdded{ID: "a", Date: date}}); !kb.Is(err, kb.ReasonUpgradeUnfinished) {
		t.Errorf("got %v", err)
	}
}

func FuzzDateInName(f *testing.F) {
	f.Add("14 March 2024 v2 2025-13-45")
	f.Fuzz(func(t *testing.T, name string) {
		if date := kb.DateInName(name); !date.IsZero() && (date.Year() < 1900 || date.Year() > 2099) {
			t.Errorf("%q has the date %v", name, date)
		}
	})
}
