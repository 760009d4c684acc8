package textdoc

import (
	"cmp"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // the parser's sandbox and minimal images have no zone files

	"granary.dev/granary/internal/lazyregexp"
)

const basicDate, basicTime = "20060102", "20060102T150405"

// zoneCache holds time zones by their IANA names, and nil for other names.
type zoneCache map[string]*time.Location

func (z *zoneCache) load(name string) *time.Location {
	const maxZones = 100
	zone, known := (*z)[name]
	if !known && len(*z) < maxZones && strings.Contains(name, "/") {
		if *z == nil {
			*z = zoneCache{}
		}
		zone, _ = time.LoadLocation(name) // Outlook has names of its own
		(*z)[name] = zone
	}
	return zone
}

// eventTime is a date, or a wall-clock time in a zone.
type eventTime struct {
	time.Time
	zone   string // "" for a date or a floating time
	isDate bool
}

// readTime reads a date or time in a zone. A time in UTC is converted to the zone, if that is known.
func (w *cardWriter) readTime(value, zone, calendarZone string) (eventTime, bool) {
	if day, err := time.Parse(basicDate, value); err == nil {
		return eventTime{Time: day, isDate: true}, true
	}
	clock, isUTC := strings.CutSuffix(value, "Z")
	at, err := time.Parse(basicTime, clock)
	if isUTC {
		zone = "UTC"
		if location := w.zones.load(calendarZone); location != nil {
			at, zone = at.In(location), calendarZone
		}
	}
	return eventTime{Time: at, zone: zone}, err == nil
}

func (t eventTime) day() string { return t.Format("Monday, 2006-01-02") }

// String returns the weekday, the date, and any time with its zone.
func (t eventTime) String() string {
	if t.isDate {
		return t.day()
	}
	return strings.TrimSpace(t.day() + t.Format(" 15:04 ") + t.zone)
}

// times writes a list of dates or times. A value that is malformed stays as it is.
func (w *cardWriter) times(p property, calendarZone string) string {
	values := strings.Split(p.value, ",")
	for i, value := range values {
		if t, ok := w.readTime(value, p.params["TZID"], calendarZone); ok {
			values[i] = t.String()
		}
	}
	return strings.Join(values, "; ")
}

// period writes when an event begins and ends.
func (w *cardWriter) period(c *component, calendarZone string) string {
	from, to := c.get("DTSTART"), c.get("DTEND")
	start, ok := w.readTime(from.value, from.params["TZID"], calendarZone)
	if !ok {
		return from.value
	}
	end, ok := w.readTime(to.value, to.params["TZID"], calendarZone)
	if !ok {
		end = start
		end.Time = start.Add(readDuration(c.get("DURATION").value))
	}
	if end.isDate {
		end.Time = end.AddDate(0, 0, -1) // the end is exclusive
	}
	switch {
	case end.zone == start.zone && !end.After(start.Time):
		return start.String()
	case end.zone == start.zone && end.day() == start.day():
		return strings.TrimSpace(start.day() + start.Format(" 15:04 to ") + end.Format("15:04 ") + end.zone)
	}
	return start.String() + " to " + end.String()
}

var durationPart = lazyregexp.New(`(\d{1,4})([WDHMS])`)

func readDuration(value string) (d time.Duration) {
	units := map[string]time.Duration{
		"W": 7 * 24 * time.Hour,
		"D": 24 * time.Hour,
		"H": time.Hour,
		"M": time.Minute,
		"S": time.Second,
	}
	for _, part := range durationPart.FindAllStringSubmatch(value, len(units)) {
		n, _ := strconv.Atoi(part[1]) // it has only digits
		d += time.Duration(n) * units[part[2]]
	}
	return d
}

// eventLines lists the facts of an event or task.
func (w *cardWriter) eventLines(c, calendar *component) (lines labeledLines) {
	zone := calendar.get("X-WR-TIMEZONE").text()
	lines.add("When", w.period(c, zone))
	var attendees []string
	for _, p := range c.properties {
		switch p.name {
		case "RRULE":
			lines.add("Repeats", recurrenceInWords(p.value, func(until string) string {
				return w.times(property{value: until}, cmp.Or(c.get("DTSTART").params["TZID"], zone))
			}))
		case "DUE", "EXDATE", "RDATE", "RECURRENCE-ID":
			labels := map[string]string{
				"DUE":           "Due",
				"EXDATE":        "Except",
				"RDATE":         "Also",
				"RECURRENCE-ID": "Replaces the occurrence of",
			}
			lines.add(labels[p.name], w.times(p, zone))
		case "LOCATION":
			lines.add("Where", p.text())
		case "STATUS":
			if status := strings.ToLower(p.value); status != "confirmed" {
				lines.add("Status", status)
			}
		case "ORGANIZER":
			lines.add("Organizer", personOf(p))
		case "ATTENDEE":
			attendees = append(attendees, personOf(p))
		case "CATEGORIES":
			lines.add("Categories", p.text())
		case "COMMENT":
			lines.add("Comment", p.text())
		case "URL":
			lines.add("Link", p.text())
		}
	}
	lines.add("Attendees", strings.Join(attendees, ", "))
	return lines
}

func personOf(p property) string {
	person := p.text()
	if scheme, address, _ := strings.Cut(person, ":"); strings.EqualFold(scheme, "mailto") {
		person = address
	}
	if name := p.params["CN"]; name != "" && name != person {
		person = name + " <" + person + ">"
	}
	if strings.EqualFold(p.params["PARTSTAT"], "DECLINED") {
		person += " (declined)"
	}
	return person
}
