package records

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// A notation reads one way of writing a type. It returns nil for any other text.
type notation func(text string) *v1.MetadataValue

var (
	// clearDates are the notations whose order of day, month and year is evident.
	clearDates = []notation{
		timeNotation(`^\d{4}[-/.]\d`, "2006-1-2", "2006/1/2", "2006.1.2"),
		timeNotation(`^.{5,13}[ -]\d{4}|^\d\d?[-/ ]\pL{3}[-/ ]\d`,
			"2 Jan 2006", "2-Jan-2006", "2 January 2006", "Jan 2, 2006", "January 2, 2006", "Mon, 2 Jan 2006",
			"2/Jan/06", "2-Jan-06", "2 Jan 06", "2/Jan/2006"),
	}
	// With points, a short date needs leading zeros, so that version numbers stay text.
	dayFirst   = timeNotation(`^\d\d?[-/.]\d`, "2/1/2006", "2.1.2006", "2-1-2006", "2/1/06", "02.01.06", "2-1-06")
	monthFirst = timeNotation(`^\d\d?[-/]\d`, "1/2/2006", "1-2-2006", "1/2/06", "1-2-06")
	yearFirst  = timeNotation(`^\d\d[-/]\d`, "06/01/02", "06-01-02")
	allDates   = append([]notation{dayFirst, monthFirst, yearFirst}, clearDates...)

	// Leading zeros and plus signs belong to codes and telephone numbers.
	wholeNumber = numberNotation(`^[-−]?(0|[1-9]\d*)$`)
	plainNumber = numberNotation(`^[-−]?(0|[1-9]\d*)(\.\d+)?([eE][-+]\d+)?$`)
	pointNumber = numberNotation(`^[-−]?(0|[1-9]\d*|[1-9]\d{0,2}(,\d{3})+)(\.\d+)?([eE][-+]\d+)?$`, ",", "")
	commaNumber = numberNotation(
		`^[-−]?(0|[1-9]\d*|[1-9]\d{0,2}([.\x{a0}\x{202f}]\d{3}){1,2})(,\d+)?$`,
		".",
		"",
		"\u00a0",
		"",
		"\u202f",
		"",
		",",
		".",
	) // four groups may be an IP address
)

func numberNotation(pattern string, replacements ...string) notation {
	form, plain := regexp.MustCompile(pattern), strings.NewReplacer(append(replacements, "−", "-")...)
	return func(text string) (v *v1.MetadataValue) {
		if form.MatchString(text) {
			v, _ = typedmeta.ParseNumber(plain.Replace(text))
		}
		return v
	}
}

// timeNotation reads days with an optional time, which is in UTC unless it has an offset.
func timeNotation(pattern string, days ...string) notation {
	form, layouts := regexp.MustCompile(pattern), []string(nil)
	for _, day := range days {
		for _, clock := range []string{"", "T15:04:05Z07:00", " 15:04:05", "T15:04:05", " 15:04", "T15:04", " 15:04:05Z07:00", " 15:04:05Z07", " 15:04:05Z0700",
			"T15:04:05Z0700", "T15:04Z07:00", " 15:04:05 Z0700", " 15:04:05 UTC", " 15:04:05 GMT", " 3:04:05 PM", " 3:04 PM"} {
			layouts = append(layouts, day+clock)
		}
	}
	return func(text string) *v1.MetadataValue {
		if !form.MatchString(text) {
			return nil
		}
		for _, layout := range layouts {
			if t, err := time.Parse(layout, text); err == nil && t.Year() > 1 {
				return &v1.MetadataValue{Value: &v1.MetadataValue_Time{Time: timestamppb.New(t)}}
			}
		}
		return nil
	}
}

func parseBoolean(text string) *v1.MetadataValue {
	if is := strings.EqualFold(text, "true"); is || strings.EqualFold(text, "false") {
		return &v1.MetadataValue{Value: &v1.MetadataValue_Boolean{Boolean: is}}
	}
	return nil
}

// datesInOrder returns the notations of dates that agree with [Dialect.DateOrder].
func datesInOrder(order string) []notation {
	switch order {
	case "dmy":
		return append([]notation{dayFirst}, clearDates...)
	case "mdy":
		return append([]notation{monthFirst}, clearDates...)
	case "ymd":
		return append([]notation{yearFirst}, clearDates...)
	}
	return allDates
}

func readsAnyDate(text string) bool {
	return slices.ContainsFunc(allDates, func(read notation) bool { return read(text) != nil })
}

// isPlaceholder reports whether a text stands for a missing number or date.
func isPlaceholder(text string) bool {
	return slices.Contains(
		[]string{"-", "na", "n/a", "#n/a", "nan", "null", "none", `\n`, "#div/0!", "#value!", "#ref!"},
		strings.ToLower(text),
	)
}

// readsAll reports whether n reads all strings among the values, of which there must be one.
func (n notation) readsAll(values []any) (some bool) {
	for _, v := range values {
		if text, ok := stringOf(v); ok && !isPlaceholder(text) {
			if some = true; n(text) == nil {
				return false
			}
		}
	}
	return some
}

func stringOf(value any) (string, bool) {
	if c, ok := value.(cell); ok {
		return string(c), true
	}
	text, ok := value.(string)
	return text, ok
}

// textOf returns any value as text, and the items of an array as lines.
func textOf(value any) string {
	if text, ok := stringOf(value); ok || value == nil {
		return text
	}
	if items, ok := value.([]any); ok {
		lines := make([]string, len(items))
		for i, item := range items {
			lines[i] = textOf(item)
		}
		return strings.Join(lines, "\n")
	}
	data, _ := json.Marshal(value) // it was decoded from JSON
	return string(data)
}

// epochTime reads the seconds or milliseconds since 1970, from 1973 on. Smaller numbers may be years or days.
func epochTime(text string) *timestamppb.Timestamp {
	switch x, _ := strconv.ParseFloat(text, 64); {
	case x >= 1e8 && x < 1e10:
		return timestamppb.New(time.UnixMilli(int64(x * 1000)))
	case x >= 1e11 && x < 1e13:
		return timestamppb.New(time.UnixMilli(int64(x)))
	}
	return nil
}

// vectorOf reads a JSON array of numbers, or its text as pgvector, PostgreSQL and NumPy write it.
func vectorOf(value any) (vector []float32, err error) {
	items, isArray := value.([]any)
	if !isArray {
		for item := range strings.FieldsSeq(strings.ReplaceAll(strings.Trim(textOf(value), "[]{}"), ",", " ")) {
			items = append(items, json.Number(item))
		}
	}
	for i, item := range items {
		number, _ := item.(json.Number)
		x, err := strconv.ParseFloat(number.String(), 32)
		if err != nil {
			return nil, fmt.Errorf("item %d of the vector is not a number", i+1)
		}
		vector = append(vector, float32(x))
	}
	return vector, nil
}
