package kb

import (
	"maps"
	"slices"
)

// maxTableReadings bounds the readings in a snapshot. The oldest makes room, and its next import guesses again.
const maxTableReadings = 500

// TableReading has the choices that an import has made for a table. See granary.v1.TableReading for its fields.
type TableReading struct {
	Header   string                  `json:"header,omitempty"` // "" if nothing is known
	IDFields []string                `json:"id_fields,omitempty"`
	Scales   map[string]PercentScale `json:"scales,omitempty"`
}

func (r TableReading) equal(other TableReading) bool {
	return r.Header == other.Header && slices.Equal(r.IDFields, other.IDFields) && maps.Equal(r.Scales, other.Scales)
}

// TableRead replaces the reading of a batch, which lasts as long as the batch has documents.
type TableRead struct {
	Batch   string       `json:"batch"`
	Reading TableReading `json:"reading"`
}

// Type implements [Event].
func (*TableRead) Type() string { return "table.read" }

// TableReading returns the reading of a batch, or the zero value. It names fields of any of the batch's records, so
// it is hidden if one of them is. The result is read-only.
func (k *KB) TableReading(batch string) TableReading {
	at := k.Tables.findReading(batch)
	if at < 0 || !k.seesWholeBatch(batch) {
		return TableReading{}
	}
	return k.Tables.readings[at].Reading
}

// RememberReading decides to store the reading of a batch. Its events must follow those that add the documents.
func (k *KB) RememberReading(batch string, r TableReading) []Event {
	if batch == "" || r.Header == "" || !k.seesWholeBatch(batch) || r.equal(k.TableReading(batch)) {
		return nil
	}
	return []Event{&TableRead{Batch: batch, Reading: r}}
}

func (k *KB) seesWholeBatch(id string) bool {
	b := k.Documents.batches[id]
	if b == nil {
		return true
	}

	visible, _ := k.Batch(id)
	for state, n := range b.counts {
		if visible[DocumentState(state)] < int(n) {
			return false
		}
	}
	return true
}

func (k *KB) applyTableRead(e *TableRead) {
	t := &k.Tables
	t.removeReading(e.Batch)

	kept := t.readings[max(0, len(t.readings)+1-maxTableReadings):]
	t.readings = append(slices.Clip(kept), *e)
}

// forgetEmptyBatch removes the reading of a batch that has no documents left.
func (k *KB) forgetEmptyBatch(id string) {
	if id != "" && k.Documents.batches[id] == nil {
		k.Tables.removeReading(id)
	}
}

func (t *Tables) findReading(batch string) int {
	return slices.IndexFunc(t.readings, func(r TableRead) bool { return r.Batch == batch })
}

func (t *Tables) removeReading(batch string) {
	if at := t.findReading(batch); at >= 0 {
		t.readings = slices.Concat(t.readings[:at], t.readings[at+1:])
	}
}
