package parse

import "granary.dev/granary/actors/pipeline"

// parseSpreadsheetML reads Excel's XML Spreadsheet 2003, whose root is the element Workbook of the
// namespace urn:schemas-microsoft-com:office:spreadsheet.
func (j *job) parseSpreadsheetML(_ decoded) (*pipeline.Parsed, error) {
	return nil, failf(ReasonUnsupported, "this kind of file is not supported")
}
