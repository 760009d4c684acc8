package textdoc

import (
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

const sampleCalendar = `BEGIN:VCALENDAR
X-WR-CALNAME:Mill
X-WR-TIMEZONE:Europe/Berlin
BEGIN:VTIMEZONE
TZID:W. Europe Standard Time
END:VTIMEZONE
BEGIN:VEVENT
UID:1
SUMMARY:Dress the stones
DTSTART:20270706T070000Z
DURATION:PT1H30M
RRULE:FREQ=MONTHLY;BYDAY=1TU;UNTIL=20271231T225959Z
EXDATE;VALUE=DATE:20270803
LOCATION:M` + "\xC3\n \xBC" + `hle\, loft
ATTENDEE;CN="Baker: early shift";PARTSTAT=DECLINED:MAILTO:baker@example.com
BEGIN:VALARM
DESCRIPTION:Reminder
END:VALARM
DESCRIPTION:Bring picks.\nAnd gog
	gles.
END:VEVENT
BEGIN:VEVENT
SUMMARY:Fair
DTSTART;VALUE=DATE:20270501
DTEND;VALUE=DATE:20270503
STATUS:CANCELLED
END:VEVENT
BEGIN:VTODO
SUMMARY:Pay the carter
DUE;TZID="W. Europe Standard Time":20270104T120000
END:VTODO
END:VCALENDAR
`

const sampleContact = `BEGIN:VCARD
VERSION:2.1
N;CHARSET=windows-1250;ENCODING=QUOTED-PRINTABLE:M=B3ynarz;=
Jan
ORG:Upper Mill;Sales
item1.TEL;WORK;VOICE:+48 12 345
ADR;TYPE=home:;;Weir 1;Town;;30-001;
BDAY:19800229
PHOTO;ENCODING=BASE64:AAAA
 BBBB

NOTE:Calls after six
END:VCARD
`

func TestCalendarsGiveTheirEventsInWords_K4(t *testing.T) {
	for _, lineEnd := range []string{"\n", "\r\n", "\r"} {
		p := parsetest.MustParse(t, "export", "", []byte(strings.ReplaceAll(sampleCalendar, "\n", lineEnd)))
		parsetest.WantOutline(t, p, `
h2 Dress the stones
p When: Tuesday, 2027-07-06 09:00 to 10:30 Europe/Berlin⏎Repeats: every month on the 1st Tuesday, until Friday, 2027-12-31 23:59 Europe/Berlin⏎`+
			`Except: Tuesday, 2027-08-03⏎Where: Mühle, loft⏎Attendees: Baker: early shift <baker@example.com> (declined)
p Bring picks.⏎And goggles.
h2 Fair
p When: Saturday, 2027-05-01 to Sunday, 2027-05-02⏎Status: cancelled
h2 Pay the carter
p Due: Monday, 2027-01-04 12:00 W. Europe Standard Time`)
		if p.Title != "Mill" || len(p.Warnings) > 0 {
			t.Errorf("title %q, warnings %q", p.Title, p.Warnings)
		}
	}
	if p := parsetest.MustParse(
		t,
		"a.ics",
		"",
		[]byte(sampleCalendar[:200]),
	); len(p.Warnings) != 1 ||
		!strings.Contains(p.Text, "Dress") {
		t.Errorf("a truncated calendar gives %q, with warnings %q", p.Text, p.Warnings)
	}
}

func TestRecurrenceRulesAreWrittenInWords_K4(t *testing.T) {
	for rule, want := range map[string]string{
		"FREQ=WEEKLY;INTERVAL=2;BYDAY=MO,TH;COUNT=10": "every 2 weeks on Monday, Thursday, 10 times",
		"FREQ=YEARLY;BYMONTH=3;BYDAY=-1SU":            "every year in March on the last Sunday",
		"FREQ=MONTHLY;BYMONTHDAY=11,22,-2":            "every month on the 11th, 22nd, 2nd to last day",
		"FREQ=MONTHLY;BYDAY=MO,FR;BYSETPOS=-1":        "every month on the last of Monday, Friday",
		"FREQ=YEARLY;BYWEEKNO=20":                     "FREQ=YEARLY;BYWEEKNO=20",
	} {
		if got := recurrenceInWords(rule, nil); got != want {
			t.Errorf("%s: %q", rule, got)
		}
	}
}

func TestContactsGiveTheirDetails_K4(t *testing.T) {
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.vcf", "", []byte(sampleContact)), `
h2 Jan Młynarz
p Organization: Upper Mill, Sales⏎Phone (work): +48 12 345⏎Address (home): Weir 1, Town, 30-001⏎Birthday: 1980-02-29
p Calls after six`)
	parsetest.WantOutline(t, parsetest.MustParse(t, "genome.vcf", "", []byte("##fileformat=VCFv4.2")),
		"p ##fileformat=VCFv4.2")
}

func FuzzCards(f *testing.F) {
	f.Add([]byte(sampleCalendar))
	f.Add([]byte(sampleContact))
	f.Fuzz(func(t *testing.T, data []byte) { parsetest.WantResultOrClearError(t, "a.ics", data) })
}
