package output

import (
	"fmt"
	"strings"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// BillingLegend explains the columns of [Printer.BillingByDay], for help texts.
const BillingLegend = `  SERVED, REFUSED  API calls that succeeded, and those that were refused
  ANSWERS          questions answered
  LLM IN, OUT      tokens of the server's LLM
  OWN IN, OUT      tokens of the tenant's own LLM
  CHUNKS           chunks embedded
  MINUTES          minutes of recordings transcribed
  STORAGE          stored at the end of the day`

// BillingByDay prints a line for each day, and their total.
func (o *Printer) BillingByDay(days []*granaryv1.UsageFigures, total *granaryv1.UsageFigures) {
	var rows [][]Cell
	for _, d := range days {
		rows = append(rows, o.billingRow(d.GetDate(), d))
	}

	last := o.billingRow("total", total)
	for i := range last {
		last[i].Style = Bold
	}

	o.Table(billingHeader("DAY"), append(rows, last))
	o.noteEstimatedTokens(total)
}

// BillingByTenant prints a line for each tenant.
func (o *Printer) BillingByTenant(tenants []*granaryv1.UsageFigures) {
	var rows [][]Cell
	for _, t := range tenants {
		rows = append(rows, o.billingRow(strings.TrimPrefix(t.GetTenant(), "tenants/"), t))
	}

	o.List("No tenant has usage in this period.", billingHeader("TENANT"), rows)
	o.noteEstimatedTokens(tenants...)
}

func billingHeader(first string) []string {
	return []string{
		first,
		"SERVED",
		"REFUSED",
		"ANSWERS",
		"LLM IN",
		"OUT",
		"OWN IN",
		"OUT",
		"CHUNKS",
		"MINUTES",
		"STORAGE",
	}
}

func (o *Printer) billingRow(name string, f *granaryv1.UsageFigures) []Cell {
	return Cells(
		name,
		o.Number(f.GetServedCalls()),
		o.Number(f.GetRefusedCalls()),
		o.Number(f.GetAnswers()),
		o.Number(f.GetLlmInputTokens()),
		o.Number(f.GetLlmOutputTokens()),
		o.Number(f.GetOwnLlmInputTokens()),
		o.Number(f.GetOwnLlmOutputTokens()),
		o.Number(f.GetEmbeddedChunks()),
		fmt.Sprintf("%.1f", f.GetTranscribedMinutes()),
		o.Size(f.GetStorageBytes()),
	)
}

func (o *Printer) noteEstimatedTokens(list ...*granaryv1.UsageFigures) {
	var tokens int64
	for _, f := range list {
		tokens += f.GetLlmEstimatedTokens() + f.GetOwnLlmEstimatedTokens()
	}

	if tokens > 0 {
		o.Notef("About %s more tokens were used by LLM calls that reported none. --csv lists them.", o.Number(tokens))
	}
}
