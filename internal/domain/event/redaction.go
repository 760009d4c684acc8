package event

import (
	"bytes"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
)

// Redact returns the data of an event without what describes its document or file.
func Redact(typ string, data []byte) ([]byte, error) {
	e, err := Decode(typ, data)
	if err != nil {
		return nil, err
	}

	if added, isFile := e.(*tenant.FileAdded); isFile {
		added.File = added.Redacted()
	} else {
		kb.Redact(e)
	}

	_, data, err = Encode(e)
	return data, err
}

// IsDeletion reports whether events of a type start the erasure of a document or a file.
func IsDeletion(typ string) bool {
	return typ == (*kb.DocumentDeleteRequested)(nil).Type() || typ == (*tenant.FileDeleteRequested)(nil).Type()
}

// Subject returns the ID in the data of an event about a document or a file. A scan of a journal calls it for most
// events, so it decodes nothing: every release has written the ID as the first field, and IDs need no escaping.
func Subject(data []byte) string {
	_, rest, _ := bytes.Cut(data, []byte(`"id":"`))
	id, _, _ := bytes.Cut(rest, []byte(`"`))
	return string(id)
}
