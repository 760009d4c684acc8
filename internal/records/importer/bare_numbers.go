package importer

import (
	"maps"
	"math"
	"slices"
	"strconv"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/record"
	"granary.dev/granary/internal/records"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// bareNumbers watches the percentage fields of stored tables for numbers without a percent sign, as a workbook has
// after it has lost its formats. Such a number is stored as it is, so it may be off by a factor of 100.
type bareNumbers struct {
	scales map[string]kb.PercentScale
	warned map[string]bool
}

func newBareNumbers() *bareNumbers {
	return &bareNumbers{scales: make(map[string]kb.PercentScale), warned: make(map[string]bool)}
}

func (b *bareNumbers) observe(t *storedTable) {
	// A table of release 0.7.0 has no reading.
	for _, d := range t.documents {
		for key, text := range d.GetMetadata() {
			if isPercentText(text) {
				b.scales[key] = kb.ScaleText
			}
		}
	}
	maps.Copy(b.scales, t.reading.Scales)
}

// warnOfBareNumbers warns once for each field that has a number whose size suggests the other scale.
func (im *importer) warnOfBareNumbers(e records.Entry) {
	b := im.bareNumbers

	var numbers map[string]float64
	for _, key := range slices.Sorted(maps.Keys(b.scales)) {
		scale := b.scales[key]
		_, hasPercentSign := e.Percents[key]
		if hasPercentSign || b.warned[key] || im.report.Fields.Reading.Scales[key] == scale {
			continue
		}

		if numbers == nil {
			numbers = numbersOf(e.Record)
		}
		if isUnusual(numbers[key], scale) {
			b.warned[key] = true
			im.warnf("the field %.64q has had %s, but now has %v without a percent sign, which is stored as it is; "+
				"if its scale has changed, keys and tokens admit other records: "+
				"format the cells as percentages, and import again", key, examples[scale], numbers[key])
		}
	}
}

func isUnusual(x float64, scale kb.PercentScale) bool {
	if scale == kb.ScaleFraction {
		return math.Abs(x) >= unusualFraction
	}
	return x != 0 && math.Abs(x) < 1
}

// numbersOf returns the numbers among a record's top-level fields and its metadata.
func numbersOf(r *v1.Record) map[string]float64 {
	numbers := make(map[string]float64)

	if object, err := record.Parse(r.GetFieldsJson()); err == nil {
		for _, field := range object.Items {
			if field.Kind == record.Number {
				numbers[field.Name], _ = strconv.ParseFloat(field.Text, 64)
			}
		}
	}

	for key, v := range r.GetTypedMetadata() {
		numbers[key] = v.GetNumber()
	}
	return numbers
}
