package records

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	"granary.dev/granary/client/sources"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline/sheet"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

var (
	// idSuffix matches names such as order_id, which may identify the record or refer to another table.
	idSuffix = lazyregexp.New(`[a-z](Id|ID)$|[ _-](?i:id|key|no|number)$|\$oid$`)
	// contentHash matches the id of a record without an id field.
	contentHash = lazyregexp.New(`^[0-9a-f]{20}$`)
)

// DocumentID returns id if it is a valid document id, and otherwise derives one from it.
func DocumentID(id string) string {
	if kb.ValidDocumentID(id) {
		return id
	}
	sum := sha256.Sum256([]byte(id))
	return sources.ID(id) + hex.EncodeToString(sum[4:8]) // its own 32 bits would collide among a million
}

func (m *Mapping) id(row Row) (string, error) {
	if len(m.ID) == 0 {
		return hashID(m.labelled(row, row.derived...)), nil
	}
	for _, name := range m.ID {
		if textOf(row.Fields[name]) == "" {
			return "", fmt.Errorf("the record has no id in %q", name)
		}
	}
	if number, ok := row.Fields[m.ID[0]].(json.Number); ok && len(m.ID) == 1 {
		return strings.TrimSuffix(number.String(), ".0"), nil // pandas writes integers so if one is missing
	}
	return join(row, m.ID, "_"), nil
}

func hashID(content string) string {
	sum := sha256.Sum256([]byte(content))
	return hex.EncodeToString(sum[:10])
}

// distinctID gives each repetition of a booking its own id, because two equal fares on one day are both paid.
// It counts them, so that the ids do not depend on the lines.
func (c *converter) distinctID(id string, row Row) string {
	if len(c.mapping.ID) > 0 || row.json != "" {
		return id
	}

	if c.occurrences[id]++; c.occurrences[id] == 1 {
		return id
	}

	var cells []string
	for _, value := range row.Fields {
		cells = append(cells, textOf(value))
	}
	if !sheet.IsDatedAmount(cells) {
		return id
	}

	if !c.hasRepetitions {
		c.hasRepetitions = true
		c.sink.Note(fmt.Sprintf("line %d repeats an earlier row; equal rows with a date are all imported", row.Line))
	}
	return DocumentID(c.IDPrefix + hashID(fmt.Sprintf("%s %d", id, c.occurrences[id])))
}

// HasIDPrefix reports whether a document was imported with the mapping's id prefix.
func (m *Mapping) HasIDPrefix(d *v1.Document) bool {
	// A derived id replaces the characters that are invalid in the prefix.
	derived := sources.ID(m.IDPrefix + "x")
	readable := derived[:strings.LastIndex(derived, "x-")]

	id := path.Base(d.GetName())
	return strings.HasPrefix(id, m.IDPrefix) || readable != "" && strings.HasPrefix(id, readable) || m.derivesID(d)
}

// derivesID reports whether a document's id derives from the id fields, which its metadata has in that case.
func (m *Mapping) derivesID(d *v1.Document) bool {
	var values []string
	for _, name := range m.ID {
		values = append(values, d.GetMetadata()[keyOf(name)])
	}
	return DocumentID(m.IDPrefix+strings.Join(values, "_")) == path.Base(d.GetName())
}

// inferID sets the id field. Earlier imports decide first, because another choice would duplicate their records.
func (s *sample) inferID(m *Mapping, imported []*v1.Document) error {
	if last := m.file.Reading; last.Header == m.Reading.Header {
		m.ID = last.IDFields
		return nil
	}

	guess := s.guessID()
	if fields, ok := s.importedID(*m, guess, imported); ok {
		m.ID = fields
		return nil
	}

	if guess != nil && idSuffix.MatchString(guess[0]) && s.distinct(guess[0]) < len(s.values[guess[0]]) {
		return fmt.Errorf("the field %q looks like an id, but some records share a value; "+
			`name the fields that identify a record with --id, or pass --id "" to identify it by its content`, guess[0])
	}

	m.ID = guess
	return nil
}

// importedID returns the id field of the imported documents, which is nil if their ids are hashes. Among the
// fields that fit most documents, it chooses the one by which most records find their document.
func (s *sample) importedID(m Mapping, guess []string, imported []*v1.Document) (fields []string, ok bool) {
	candidates := [][]string{guess, nil}
	if last := m.file.Reading.IDFields; len(last) > 0 && guess == nil { // a column may have been added
		candidates = append(candidates, last)
	}
	for _, name := range s.names {
		if slices.Contains(strings.Fields(idNames), fold(name)) || idSuffix.MatchString(name) {
			candidates = append(candidates, []string{name})
		}
	}

	mostFound := 0
	for _, m.ID = range candidates {
		ids := m.fittingIDs(imported)
		if 2*len(ids) <= len(imported) {
			continue
		}

		if found := s.countFound(&m, ids); found > mostFound {
			fields = m.ID
			mostFound = found
		}
	}
	return fields, mostFound > 0
}

// fittingIDs returns the ids of the documents that the mapping's id field can have identified. Other fields
// would be in their metadata.
func (m *Mapping) fittingIDs(documents []*v1.Document) map[string]bool {
	ids := make(map[string]bool)
	for _, d := range documents {
		id := path.Base(d.GetName())

		fits := !kb.ValidDocumentID(m.IDPrefix+"x") || contentHash.MatchString(strings.TrimPrefix(id, m.IDPrefix))
		if len(m.ID) > 0 {
			_, isMetadata := d.GetMetadata()[keyOf(m.ID[0])]
			fits = !isMetadata || m.derivesID(d)
		}

		if fits {
			ids[id] = true
		}
	}
	return ids
}

// countFound counts how many of the ids the mapping gives to records of the sample.
func (s *sample) countFound(m *Mapping, ids map[string]bool) int {
	found := make(map[string]bool)
	for _, row := range s.all {
		if id, err := m.id(row); err == nil && ids[DocumentID(m.IDPrefix+id)] {
			found[id] = true
		}
	}
	return len(found)
}

// guessID chooses the id field by the names and values of the sample.
func (s *sample) guessID() []string {
	if found := s.find(
		idNames,
		func(name string) bool { return fold(name) == "id" || s.isUnique(name) },
	); found != nil {
		return found
	}

	for _, name := range s.names {
		if idSuffix.MatchString(name) && s.isUnique(name) {
			return []string{name}
		}
	}
	return nil
}

// isUnique tolerates a few bad records, so that they do not change the ids of all others.
func (s *sample) isUnique(name string) bool { return 10*s.distinct(name) >= 9*s.rows }

func (s *sample) distinct(name string) int {
	seen := make(map[string]bool)
	for _, v := range s.values[name] {
		seen[textOf(v)] = true
	}
	return len(seen)
}
