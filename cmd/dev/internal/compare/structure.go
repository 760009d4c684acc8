package compare

import (
	"errors"
	"io"

	"granary.dev/granary/cmd/dev/internal/devserver"
	"granary.dev/granary/cmd/dev/internal/oracle"
)

// maxStatementPages bounds the pages of a PDF in which bookings are looked for.
const maxStatementPages = 50

// compareStructure checks both texts against the file itself, and reports the faults that only the newer one has.
func (r *Report) compareStructure(subject string, d devserver.Document, older, newer string) error {
	if extension(d.Name) != ".pdf" && !oracle.IsOffice(d.Name) {
		return nil
	}

	source, err := d.Open()
	if err != nil {
		return err
	}
	data, err := io.ReadAll(source)
	if err := errors.Join(err, source.Close()); err != nil {
		return err
	}

	if oracle.IsOffice(d.Name) {
		tables, err := oracle.ReadTables(d.Name, data)
		if err != nil {
			return err
		}
		pairs := oracle.FalsePairs(tables, newer)
		r.addLost(falsePairs, subject, onlyIn(pairs, oracle.FalsePairs(tables, older)), len(pairs))
		return nil
	}

	pages, err := oracle.ReadWords(data, maxStatementPages)
	if rows := oracle.RowsOf(pages); rows != nil {
		broken := onlyIn(oracle.BrokenRows(rows, newer), oracle.BrokenRows(rows, older))
		r.addLost(brokenRows, subject, broken, len(rows))
	}
	return err
}
