package answering

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode"

	"granary.dev/granary/gateway/answering/prompts"
	"granary.dev/granary/gateway/evidence"
	"granary.dev/granary/gateway/tools"
	"granary.dev/granary/internal/domain/attachment"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// No call of the LLM sees all rows of a long table, and it would miscount them if it did. So attached spreadsheets get
// a query, as those of a knowledge base do.

// AttachedTables runs SQL over files that have a Table.
type AttachedTables interface {
	DescribeAttached(ctx context.Context, files []*attachment.File) (*v1.ListTablesResponse, error)
	// QueryAttached also returns the files that the query has read.
	QueryAttached(
		ctx context.Context,
		files []*attachment.File,
		req *v1.QueryTablesRequest,
	) (*v1.QueryTablesResponse, []*attachment.File, error)
}

// calculation is what SQL has made of the attachments.
type calculation struct {
	hit  *v1.Hit            // the result, or else the summary of the tables; may be nil
	read []*attachment.File // the files whose rows the result replaces

	warnings     []string
	fallback     prompts.Fallback
	needsAllRows bool // the question may ask for a count or total
}

// calculateAttached runs a query over the attached spreadsheets. The LLM decides whether the question needs one,
// because no list of words knows every way to ask about a sheet that one has just attached.
func (j *Job) calculateAttached(ctx context.Context, plan prompts.Plan) (out calculation) {
	out.needsAllRows = evidence.MayNeedAllRows(j.Request.GetQuestion()+"\n"+plan.Standalone, plan.Intent)

	lacksTable := func(f *attachment.File) bool { return f.Table == nil }
	files := slices.DeleteFunc(slices.Clone(j.Attachments.Files), lacksTable)
	if len(files) == 0 {
		return out
	}

	tables, err := j.Backend.DescribeAttached(ctx, files)
	if err != nil {
		j.LLM.log.WarnContext(ctx, "failed to describe attached tables", "error", err)
	}
	if len(tables.GetTables()) == 0 {
		out.needsAllRows = true
		return out
	}

	// Without a question, the counts and sums of the columns say more about a sheet than its rows do.
	if j.Request.GetQuestion() == prompts.FileQuestion && len(j.Request.GetHistory()) == 0 {
		out.hit, out.warnings = j.summarize(tables, files[0]), tables.GetWarnings()
		out.read = files
		return out
	}

	write := func(description, failure string) (string, bool) {
		request := prompts.SQLRequest{Tables: description, Failure: failure, AreAttached: true}
		sql := j.LLM.WriteSQL(ctx, j.question(""), request)
		out.fallback = sql.Fallback
		return sql.Query, !sql.Needless
	}
	run := func(sql string) (*tools.Result, error) {
		query := &v1.QueryTablesRequest{Sql: sql, MaxRows: tools.ResultRows}
		found, read, err := j.Backend.QueryAttached(ctx, files, query)
		out.read = read
		return tools.CalculationResult(sql, found), err
	}

	description := tools.DescribeTables(tables, j.LLM.Budget().Prompt/2).Text
	switch result, isNeeded := evidence.RunSQL(ctx, description, write, run); {
	case len(out.read) > 0: // a query that names no table has calculated nothing
		out.hit, out.warnings = hitOfResult(result, out.read[0]), result.Warnings
	case isNeeded:
		out.hit, out.warnings = j.summarize(tables, files[0]), tables.GetWarnings()
		out.needsAllRows = true
	}
	return out
}

// summarize returns the counts and sums of the columns, short enough to be in every part.
func (j *Job) summarize(tables *v1.ListTablesResponse, f *attachment.File) *v1.Hit {
	return hitOfResult(tools.DescribeTables(tables, j.LLM.Budget().Prompt/smallShare), f)
}

// hitOfResult makes a result a passage of its file, so that it is as private as the file. Its number is that of no
// chunk, and follows none.
func hitOfResult(r *tools.Result, f *attachment.File) *v1.Hit {
	return &v1.Hit{
		Attachment:  f.ID,
		DisplayName: f.Name,
		MediaType:   f.MediaType,
		ChunkCount:  int32(len(f.Chunks)),

		Chunk:    int32(len(f.Chunks) + 1),
		Headings: []string{r.Hits[0].GetDisplayName()},
		Text:     r.Hits[0].GetText(),
	}
}

func isAttachedResult(h *v1.Hit) bool {
	return h.GetAttachment() != "" && h.GetChunk() > h.GetChunkCount()
}

// dividedTables returns the files with rows that no query has read, and that no single call of the LLM reads whole.
func dividedTables(files []*attachment.File, calculated calculation, parts [][]*v1.Hit) (divided []*attachment.File) {
	for _, f := range files {
		hasAll := func(part []*v1.Hit) bool {
			count := 0
			for _, h := range part {
				if h.GetAttachment() == f.ID && !isAttachedResult(h) {
					count++
				}
			}
			return count == len(f.Chunks)
		}

		isReadWhole := slices.Contains(calculated.read, f) || slices.ContainsFunc(parts, hasAll) && !f.IsExcerpts
		if !isReadWhole && hasRows(f) {
			divided = append(divided, f)
		}
	}
	return divided
}

// gaps says why a count or total may be wrong, whether or not the LLM does.
func (c calculation) gaps(divided []*attachment.File) []string {
	gaps := slices.Clone(c.warnings)
	for _, f := range divided {
		// Of a spreadsheet that was kept only as text, the LLM has not been asked whether it needs a query.
		if !c.needsAllRows && (f.Table != nil || !isSpreadsheet(f)) {
			continue
		}

		format := "No query was run over the rows of %q, so a count or total may cover only some of them."
		if f.IsExcerpts {
			format = "The chat application may have sent only excerpts of %q, so a count or total may cover only some rows."
		}
		gaps = append(gaps, fmt.Sprintf(format, f.Name))
	}
	return gaps
}

// hasRows reports whether a file is a spreadsheet, or has a table or a list of figures that fills several chunks, such
// as a bank statement.
func hasRows(f *attachment.File) bool {
	const minChunks = 2

	count := 0
	for _, c := range f.Chunks {
		if isMostlyRows(c.Text) {
			count++
		}
	}
	return count >= minChunks || count > 0 && f.IsExcerpts || isSpreadsheet(f)
}

// isSpreadsheet also goes by the name, because a front end sends excerpts as plain text.
func isSpreadsheet(f *attachment.File) bool {
	extensions := []string{".csv", ".tsv", ".xlsx", ".xlsb", ".xls", ".ods"}
	return evidence.IsSpreadsheet(f.MediaType) || slices.Contains(extensions, strings.ToLower(path.Ext(f.Name)))
}

func isMostlyRows(text string) bool {
	const (
		minRows     = 4
		maxRowBytes = 200 // a longer line with a number is a clause
	)

	rowBytes, rows := 0, 0
	for line := range strings.Lines(text) {
		isSentence := strings.HasSuffix(strings.TrimSpace(line), ".")
		hasFigure := len(line) <= maxRowBytes && !isSentence && strings.ContainsFunc(line, unicode.IsDigit)
		if hasFigure || strings.Contains(line, " | ") {
			rowBytes += len(line)
			rows++
		}
	}
	return rows >= minRows && 2*rowBytes > len(text)
}
