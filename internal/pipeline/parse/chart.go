package parse

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/pipeline"
)

// chartSeries is a row of values, and the category of each, by the number of the point.
type chartSeries struct {
	name       string
	categories map[int]string
	values     map[int]string
}

// chart adds the titles of a chart and the values that it shows, which the file keeps beside the
// workbook that they come from.
func (o *officeReader) chart(b *builder, space *xmlNode, part string) error {
	for _, title := range space.all("title") {
		if err := b.paragraph(firstOf(drawingText(title.at("tx")), chartName(title.at("tx")))); err != nil {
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
	for _, label := range space.all("dLbl") {
		if len(label.all("fld")) > 0 {
			continue // stands for a value
		}
		if err := b.paragraph(drawingText(label.at("tx"))); err != nil {
			return err
		}
	}
	rels, err := o.job.zip.relations(part)
	if err != nil {
		return err
	}
	boxes, err := o.job.zip.partTree(o.job.zip.relatedOr(rels, "chartUserShapes", ""))
	for _, box := range boxes.all("txBody") {
		if err := b.paragraph(drawingText(box)); err != nil {
			return err
		}
	}
	return err
}

func chartName(tx *xmlNode) string { return collapse(mathJoin(tx.all("v"), (*xmlNode).content, " ")) }

func chartSeriesOf(space *xmlNode) []chartSeries {
	var series []chartSeries
	from1904 := space.at("date1904").on()
	for _, plot := range space.at("chart", "plotArea").children() {
		for _, s := range plot.children() {
			if s.name() == "ser" {
				series = append(series, chartSeries{
					name:       chartName(s.at("tx")),
					categories: chartPoints(orDefault(s.at("cat"), s.at("xVal")), from1904),
					values:     chartPoints(orDefault(s.at("val"), s.at("yVal")), from1904),
				})
			}
		}
	}
	// The kinds that came with Office 2016 keep their data apart from the series.
	data := map[string]*xmlNode{}
	for _, d := range space.at("chartData").all("data") {
		data[d.attr("id")] = d
	}
	for _, s := range space.all("series") {
		if d := data[s.at("dataId").val()]; d != nil {
			delete(data, d.attr("id"))
			series = append(series, chartSeries{chartName(s.at("tx")), chartPoints(d.at("strDim"), false), chartPoints(d.at("numDim"), false)})
		}
	}
	return series
}

// chartPoints reads cached cells. Categories may have levels, the innermost first; an outer one
// names only the first point of each group.
func chartPoints(source *xmlNode, from1904 bool) map[int]string {
	const mostLevels, longest = 8, 200
	levels := source.all("lvl")
	if len(levels) == 0 {
		levels = []*xmlNode{source}
	}
	points, plain := map[int]string{}, ""
	if source.name() == "numDim" || source.at("numRef") != nil || source.at("numLit") != nil {
		plain = "General"
	}
	for i, level := range levels[:min(len(levels), mostLevels)] {
		format := level.attr("formatCode")
		for _, code := range level.all("formatCode") {
			format = code.content()
		}
		own := map[int]string{}
		for _, pt := range level.all("pt") {
			own[xmlInt(pt.attr("idx"), len(own))] = chartValue(collapse(pt.content()), firstOf(pt.attr("formatCode"), format, plain), from1904)
		}
		if i == 0 {
			points = own
			continue
		}
		group := ""
		for _, at := range slices.Sorted(maps.Keys(points)) {
			if len(group) > longest {
				group = ""
			}
			group = firstOf(own[at], group)
			points[at] = strings.TrimSpace(group + " " + points[at])
		}
	}
	return points
}

// chartTable writes series that have the same categories, a line for each category.
func chartTable(b *builder, series []chartSeries) error {
	rows := map[int][]string{}
	for at, category := range series[0].categories {
		if category != "" {
			rows[at] = []string{category}
		}
	}
	size := 0
	for _, s := range series {
		if len(s.values) == 0 {
			rows[-1] = append(rows[-1], s.name)
		}
		for at, value := range s.values {
			if value == "" {
				continue
			}
			if s.name != "" {
				value = s.name + ": " + value
			}
			if size += len(value); size > b.job.lim.TextBytes {
				return textTooLarge(b.job.lim)
			}
			rows[at] = append(rows[at], value)
		}
	}
	var lines []string
	for _, at := range slices.Sorted(maps.Keys(rows)) {
		lines = append(lines, strings.Join(rows[at], "; "))
	}
	return b.add(pipeline.BlockTable, 0, strings.Join(lines, "\n"))
}

// chartValue writes a number as a sheet would. Texts have no format.
func chartValue(value, format string, from1904 bool) string {
	number, err := strconv.ParseFloat(value, 64)
	if err != nil || format == "" {
		return value
	}
	return parseNumberFormat(format).show(number, plainNumber(number), from1904)
}
