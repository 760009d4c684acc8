package importer

import (
	"cmp"
	"context"
	"maps"
	"math"
	"path"
	"slices"
	"strconv"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline/celltext"
	"granary.dev/granary/internal/records"
	"granary.dev/granary/internal/search/filter"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// A table keeps the scale of its percentages until its user asks for another. Otherwise its old and new records
// would differ by a factor of 100, and the filter of a key would admit other ones.

// scaleSampleSize is how many documents of a table show its scales, if they have the fields.
const scaleSampleSize = 100

// unusualFraction is 200%. From this size on, a number more likely counts percent.
const unusualFraction = 2

// rescale gives a record the scales of its table, and chooses that of a field when it first has a percentage.
func (im *importer) rescale(ctx context.Context, e records.Entry) error {
	im.warnOfBareNumbers(e)

	for _, key := range slices.Sorted(maps.Keys(e.Percents)) {
		if im.scales[key] != "" {
			continue
		}
		if err := im.chooseScale(ctx, key, e.Percents[key]); err != nil {
			return err
		}
	}

	if len(e.Percents) > 0 {
		e.Rescale(im.scales)
	}
	return nil
}

func (im *importer) chooseScale(ctx context.Context, key string, first records.Percent) error {
	column := im.report.Fields.Percents[key].With(first)
	stored, err := im.storedScale(ctx, key, column)
	if err != nil {
		return err
	}

	own, asked := kb.ScaleText, first.Declared
	if column.HasFractions {
		own = kb.ScaleFraction
	} else if im.Dialect.DecimalSeparator != "" && stored != kb.ScaleFraction {
		asked = cmp.Or(asked, kb.ScaleNumber)
	}

	scale := cmp.Or(asked, stored, own)
	converts := stored != "" && (scale == kb.ScaleFraction) != (stored == kb.ScaleFraction)
	switch {
	case converts && im.UpdateMetadata:
		scale = stored
		im.warnf("the field %.64q keeps %s until you import whole records", key, examples[scale])
	case converts:
		im.warnf("the field %.64q changes from %s to %s; check the filters of your keys and tokens",
			key, examples[stored], examples[scale])
	case asked == "":
		im.explainScale(key, scale, own, stored == "")
	}

	im.scales[key] = scale
	if types := im.report.Fields.Types; scale != own && types[key] != "" {
		types[key] = "number"
		if scale == kb.ScaleText {
			types[key] = "text"
		}
	}
	return im.warnOfKeys(ctx, key, scale)
}

var examples = map[kb.PercentScale]string{
	kb.ScaleFraction: "0.15 for 15%",
	kb.ScaleNumber:   "15 for 15%",
	kb.ScaleText:     "texts such as 15% (read as 15)",
}

// explainScale reports a scale that the user has not asked for. own is that of the file.
func (im *importer) explainScale(key string, scale, own kb.PercentScale, isNew bool) {
	switch {
	case own == kb.ScaleFraction && scale != own:
		im.warnf("the field %.64q keeps %s, as in earlier imports, although the workbook has 0.15; to convert it, "+
			"check the filters of your keys and tokens, run `granary table declare %s %s %s`, and import again",
			key, examples[scale], path.Base(im.KB), im.report.Batch, records.FlagsOf(im.convertingLayout(key)))
	case scale != own:
		im.notef("the field %.64q stays a number for filters, as in earlier imports, with %s", key, examples[scale])
	case scale == kb.ScaleFraction && isNew:
		im.notef("the field %.64q has %s, as in the workbook; in filters, also those of keys and tokens, write 15%%",
			key, examples[scale])
	}
}

// convertingLayout returns a declaration that converts a field to fractions. It will replace the current one, so it
// repeats that, and also covers the workbook's other percentages.
func (im *importer) convertingLayout(key string) settings.TableLayout {
	current := im.report.Fields.Layout

	layout := current
	layout.Types = map[string]string{key: settings.FractionType}
	for other, column := range im.report.Fields.Percents {
		if column.HasFractions && current.TypeOf(other) == "" {
			layout.Types[other] = settings.FractionType
		}
	}

	maps.Copy(layout.Types, current.Types)
	return layout
}

// storedScale returns the scale of a field in the tables that the import continues, or "" if they lack the field.
func (im *importer) storedScale(ctx context.Context, key string, in records.PercentColumn) (kb.PercentScale, error) {
	for _, t := range im.earlier {
		if scale := cmp.Or(t.reading.Scales[key], guessScale(t.documents, key, in)); scale != "" {
			return scale, nil
		}
		if t.batch != "" && t.size < scaleSampleSize {
			continue
		}

		// Only later records may have the field.
		req := &v1.ListDocumentsRequest{
			Parent:   im.KB,
			Batch:    t.batch,
			Filter:   "metadata : " + filter.Quote(clip.Bytes(key, maxShownBytes)),
			PageSize: pageSize,
		}
		page, err := call(ctx, im.API, im.API.Docs.ListDocuments, req)
		if err != nil {
			return "", err
		}

		own := slices.DeleteFunc(page.GetDocuments(), func(d *v1.Document) bool { return d.GetBatch() != t.batch })
		if scale := guessScale(own, key, in); scale != "" {
			return scale, nil
		}
	}
	return "", nil
}

// guessScale finds the scale of a table without a reading. Release 0.6.0 stored the numbers as their file had them,
// so they are on the scale of this file unless their size says otherwise.
func guessScale(documents []*v1.Document, key string, in records.PercentColumn) kb.PercentScale {
	var sizes []float64
	hasNumbers := false
	for _, d := range documents {
		text := d.GetMetadata()[key]
		if isPercentText(text) {
			return kb.ScaleText
		}
		if scale := d.GetTypedMetadata()[key].GetPercentScale(); scale != "" {
			return kb.PercentScale(scale)
		}

		x, err := strconv.ParseFloat(text, 64)
		if hasNumbers = hasNumbers || err == nil; x != 0 {
			sizes = append(sizes, math.Abs(x))
		}
	}
	if !hasNumbers {
		return ""
	}

	areFractions := in.HasFractions
	if len(sizes) > 0 && len(in.Sizes) > 0 {
		// A few changed rows say little about the size of the others, so it also takes numbers that are unusual
		// on the file's scale.
		midway := median(in.Sizes) / 10

		if areFractions {
			areFractions = median(sizes) < max(midway, unusualFraction)
		} else {
			areFractions = median(sizes) < midway && slices.Max(sizes) <= 1
		}
	}

	if areFractions {
		return kb.ScaleFraction
	}
	return kb.ScaleNumber
}

func isPercentText(text string) bool {
	n, ok := celltext.LoneNumber(text)
	return ok && n.Unit == "%"
}

func median(numbers []float64) float64 { return slices.Sorted(slices.Values(numbers))[len(numbers)/2] }

// reading returns the choices so far, and the stored scales of the fields that have had no percentage yet.
func (im *importer) reading() kb.TableReading {
	r := im.report.Fields.Reading
	declared := r.Scales

	r.Scales = make(map[string]kb.PercentScale)
	maps.Copy(r.Scales, im.imported.reading.Scales)
	maps.Copy(r.Scales, declared)
	maps.Copy(r.Scales, im.scales)
	return r
}
