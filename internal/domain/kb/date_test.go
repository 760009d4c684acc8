package kb_test

import (
	"testing"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
)

func TestDatesInNames_L5(t *testing.T) {
	for name, want := range map[string]string{
		"travel-policy-2025.md":    "2025-01-01",
		"minutes_2024-03-14.docx":  "2024-03-14",
		"scan 20240314.pdf":        "2024-03-14",
		"log-20240314T093000Z.txt": "2024-03-14",
		"Protokoll 14.03.2024":     "2024-03-14",
		"Report, March 2024":       "2024-03-01",
		"14 Sept 2024":             "2024-09-14",
		"March 14, 2024":           "2024-03-14",
		"2024/03/notes.md":         "2024-03-01",
		"Q3 2024":                  "2024-07-01",
		"2024-Q4":                  "2024-10-01",
		"budget FY2022":            "2022-01-01",
		"plan 2019-2023":           "2023-01-01",
		"2024-02-31":               "",
		"summary 2024":             "2024-01-01",
		"order-120245":             "",
		"QX2024":                   "",
		"1920x1080.png":            "",
		"keys.md":                  "",
		"a 25-12-2024":             "2024-12-25",
		"12_25_2024":               "2024-12-25",
		"05-05-2024":               "2024-05-05",
		"03-04-2024":               "",
		"03.04.2024":               "2024-04-03",
		"12.25.2024":               "2024-12-25",
		"31.02.2024":               "",
		"2024-13-14":               "",
		"2024-7-4":                 "2024-07-04",
		"2024 03 14":               "2024-03-14",
		"25122024":                 "2024-12-25",
		"20122024":                 "2024-12-20",
		"03042024":                 "",
		"IMG_202403141530.jpg":     "2024-03-14",
		"20240314153059Z-scan":     "2024-03-14", "20240314Z": "2024-03-14", "202403141530UTC": "2024-03-14", "part 2024Z": "",
		"20240314153059":        "2024-03-14",
		"20240314999999":        "",
		"25-12-2024_10_12":      "2024-12-25",
		"2024-01-15-2025-03-14": "2025-03-14",
		"01.01.2024-05.06.2024": "2024-06-05",
		"v1.2.2025-03-14":       "2025-03-14",
		"03-2024":               "2024-03-01",
		"tax 2024-25":           "2024-01-01",
		"3. März 2024":          "2024-03-03",
		"1er août 2024":         "2024-08-01",
		"7 de enero de 2024":    "2024-01-07",
		"5 МАЯ 2024":            "2024-05-05",
		"12 dic 2024":           "2024-12-12",
		"March 3rd, 2024":       "2024-03-03",
		"2nd of May 2024":       "2024-05-02",
		"14Mar2024":             "2024-03-14",
		"2024-Mar-14":           "2024-03-14",
		"data set 2024":         "2024-01-01",
		"报告2024年11月5日":          "2024-11-05",
		"2024년 3월 14일":          "2024-03-14",
		"2024年3月":               "2024-03-01",
		"2024年度":                "2024-01-01",
		"part 2 2024":           "2024-01-01",
		"2024-03 1 intro":       "2024-03-01",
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
	d := &kb.Document{
		Created: year(2026),
		Date:    year(2001),
		Name:    "a-2002.md",
		Source:  kb.Source{LastModified: "Sat, 01 Jan 2005 00:00:00 GMT"},
		Content: kb.Content{Date: year(2003), Title: "Plan 2004"},
	}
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
	if err := kb.Fit(
		kb.FormatSecond,
		[]kb.Event{&kb.DocumentAdded{ID: "a", Date: date}},
	); !apierror.Is(
		err,
		apierror.ReasonUpgradeUnfinished,
	) {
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
