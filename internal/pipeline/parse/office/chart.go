package office

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// chartSeries is one data series: its values and their categories, keyed by point index.
type chartSeries struct {
	name       string
	categories map[int]string
	values     map[int]string
}

// chart adds a chart's titles, values and labels. It uses the values cached in the chart part, not the source
// workbook.
func (o *officeReader) chart(b *core.Builder, space *core.XMLNode, part string) error {
	for _, title := range space.All("title") {
		if err := b.Paragraph(cmp.Or(drawingText(title.At("tx")), chartName(title.At("tx")))); err != nil {
			return err
		}
	}
	series := chartSeriesOf(space)
	for len(series) > 0 {
		n := 1
		for n < len(series) && maps.Equal(series[n].categories, series[0].categories) {
			n++
		}
		if err := chartTable(b, series[:n]); err != nil {
			return err
		}
		series = series[n:]
	}
	for _, label := range space.All("dLbl") {
		if len(label.All("fld")) > 0 {
			continue // a field that displays a value of the series
		}
		if err := b.Paragraph(drawingText(label.At("tx"))); err != nil {
			return err
		}
	}
	rels, err := o.job.Zip.Relations(part)
	if err != nil {
		return err
	}
	boxes, err := o.job.Zip.PartTree(o.job.Zip.RelatedOr(rels, "chartUserShapes", ""))
	for _, box := range boxes.All("txBody") {
		if err := b.Paragraph(drawingText(box)); err != nil {
			return err
		}
	}
	return err
}

func chartName(tx *core.XMLNode) string {
	return core.Collapse(mathJoin(tx.All("v"), (*core.XMLNode).Content, " "))
}

func chartSeriesOf(space *core.XMLNode) []chartSeries {
	var series []chartSeries
	from1904 := space.At("date1904").On()
	for _, plot := range space.At("chart", "plotArea").Children() {
		for _, s := range plot.Children() {
			if s.LocalName() == "ser" {
				series = append(series, chartSeries{
					name:       chartName(s.At("tx")),
					categories: chartPoints(cmp.Or(s.At("cat"), s.At("xVal")), from1904),
					values:     chartPoints(cmp.Or(s.At("val"), s.At("yVal")), from1904),
				})
			}
		}
	}
	// The chart types added in Office 2016 store their data separately from the series.
	data := map[string]*core.XMLNode{}
	for _, d := range space.At("chartData").All("data") {
		data[d.Attribute("id")] = d
	}
	for _, s := range space.All("series") {
		if d := data[s.At("dataId").Val()]; d != nil {
			delete(data, d.Attribute("id"))
			series = append(
				series,
				chartSeries{
					chartName(s.At("tx")),
					chartPoints(d.At("strDim"), false),
					chartPoints(d.At("numDim"), false),
				},
			)
		}
	}
	return series
}

// chartPoints reads cached cell values by point index. Categories may have several levels, innermost first. An
// outer level labels only the first point of each group.
func chartPoints(source *core.XMLNode, from1904 bool) map[int]string {
	const maxLevels, maxGroupBytes = 8, 200
	levels := source.All("lvl")
	if len(levels) == 0 {
		levels = []*core.XMLNode{source}
	}
	points, plain := map[int]string{}, ""
	if source.LocalName() == "numDim" || source.At("numRef") != nil || source.At("numLit") != nil {
		plain = "General"
	}
	for i, level := range levels[:min(len(levels), maxLevels)] {
		format := level.Attribute("formatCode")
		for _, code := range level.All("formatCode") {
			format = code.Content()
		}
		own := map[int]string{}
		for _, pt := range level.All("pt") {
			own[core.XMLInt(pt.Attribute("idx"), len(own))] = chartValue(
				core.Collapse(pt.Content()),
				cmp.Or(pt.Attribute("formatCode"), format, plain),
				from1904,
			)
		}
		if i == 0 {
			points = own
			continue
		}
		group := ""
		for _, at := range slices.Sorted(maps.Keys(points)) {
			if len(group) > maxGroupBytes {
				group = ""
			}
			group = cmp.Or(own[at], group)
			points[at] = strings.TrimSpace(group + " " + points[at])
		}
	}
	return points
}

// chartTable writes series that have the same categories, a line for each category.
func chartTable(b *core.Builder, series []chartSeries) error {
	rows := map[int][]core.Pair{}
	for at, category := range series[0].categories {
		rows[at] = []core.Pair{{Value: category}}
	}

	for i, s := range series {
		if len(s.values) == 0 {
			rows[-1] = append(rows[-1], core.Pair{Value: s.name, Column: i + 1})
		}
		for at, value := range s.values {
			rows[at] = append(rows[at], core.Pair{Name: s.name, Value: value, Column: i + 1})
		}
	}

	var records [][]core.Pair
	for _, at := range slices.Sorted(maps.Keys(rows)) {
		records = append(records, rows[at])
	}
	return b.Records(records)
}

// chartValue formats a number as a spreadsheet would. Text is returned unchanged.
func chartValue(value, format string, from1904 bool) string {
	number, err := strconv.ParseFloat(value, 64)
	if err != nil || format == "" {
		return value
	}
	return parseNumberFormat(format).show(number, plainNumber(number), from1904)
}
