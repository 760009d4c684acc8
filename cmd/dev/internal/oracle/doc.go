// Package oracle checks extracted text against what a file shows: that the rows of a statement are whole, and that no
// value of a form has the wrong label.
//
// It must not import the parser, whose mistakes it would repeat. It reads PDFs with Poppler, and Office files with
// excelize and encoding/xml. It judges only clear cases, so its counts of faults are lower bounds.
package oracle
