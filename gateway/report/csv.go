package report

import (
	"cmp"
	"math"
	"strconv"
	"strings"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// csvColumn is named after its field in the API.
type csvColumn struct {
	name  string
	value func(*v1.UsageFigures) string
}

// csvColumns lists the columns. Users' sheets refer to them by position, so a new one goes to the end.
//
// No value needs quotes. The only text that a user chooses is the tenant's id, which has only letters, digits and hyphens.
// It is written as a resource name, because spreadsheets turn 007, 1e5 or mar-1 into a number or a date even in quotes.
// The prefix also keeps a cell from starting like a formula.
func csvColumns() []csvColumn {
	count := func(name string, get func(*v1.UsageFigures) int64) csvColumn {
		return csvColumn{name, func(f *v1.UsageFigures) string { return strconv.FormatInt(get(f), 10) }}
	}

	return []csvColumn{
		{"tenant", func(f *v1.UsageFigures) string { return cmp.Or(f.GetTenant(), "all") }},
		{"date", (*v1.UsageFigures).GetDate},
		{"end_date", (*v1.UsageFigures).GetEndDate},
		count("calls", (*v1.UsageFigures).GetCalls),
		count("served_calls", (*v1.UsageFigures).GetServedCalls),
		count("refused_calls", (*v1.UsageFigures).GetRefusedCalls),
		count("limited_calls", (*v1.UsageFigures).GetLimitedCalls),
		count("failed_calls", (*v1.UsageFigures).GetFailedCalls),
		count("searches", (*v1.UsageFigures).GetSearches),
		count("answers", (*v1.UsageFigures).GetAnswers),
		count("llm_input_tokens", (*v1.UsageFigures).GetLlmInputTokens),
		count("llm_output_tokens", (*v1.UsageFigures).GetLlmOutputTokens),
		count("llm_estimated_tokens", (*v1.UsageFigures).GetLlmEstimatedTokens),
		count("own_llm_input_tokens", (*v1.UsageFigures).GetOwnLlmInputTokens),
		count("own_llm_output_tokens", (*v1.UsageFigures).GetOwnLlmOutputTokens),
		count("own_llm_estimated_tokens", (*v1.UsageFigures).GetOwnLlmEstimatedTokens),
		count("documents_processed", (*v1.UsageFigures).GetDocumentsProcessed),
		count("embedded_chunks", (*v1.UsageFigures).GetEmbeddedChunks),
		count("embedded_bytes", (*v1.UsageFigures).GetEmbeddedBytes),
		{"transcribed_minutes", func(f *v1.UsageFigures) string { return formatMinutes(f.GetTranscribedMinutes()) }},
		count("storage_bytes", (*v1.UsageFigures).GetStorageBytes),
		count("storage_byte_days", (*v1.UsageFigures).GetStorageByteDays),
		count("active_users_month", (*v1.UsageFigures).GetActiveUsersMonth),
	}
}

// formatMinutes rounds down to two decimals. Where a dot separates thousands, a spreadsheet would read three as an integer.
func formatMinutes(minutes float64) string {
	const floatError = 1e-9
	return strconv.FormatFloat(math.Floor(100*minutes+floatError)/100, 'f', 2, 64)
}

// CSVHeader returns the line that names the columns.
func CSVHeader() string {
	return csvLine(csvColumns(), func(c csvColumn) string { return c.name })
}

// CSVLines returns a line for each entry.
func CSVLines(list []*v1.UsageFigures) string {
	columns := csvColumns()

	var out strings.Builder
	for _, f := range list {
		out.WriteString(csvLine(columns, func(c csvColumn) string { return c.value(f) }))
	}
	return out.String()
}

func csvLine(columns []csvColumn, cellOf func(csvColumn) string) string {
	cells := make([]string, len(columns))
	for i, c := range columns {
		cells[i] = cellOf(c)
	}
	return strings.Join(cells, ",") + "\n"
}
