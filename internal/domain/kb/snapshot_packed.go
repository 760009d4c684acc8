package kb

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"reflect"
	"time"
)

// A packed snapshot decodes several times faster than JSON, which shortens the cold start of a
// large knowledge base. It consists of packedMark followed by length-prefixed records: the JSON of
// the image without documents, then two records per document. The first is the JSON of its rare
// fields and is usually empty. The second holds the common fields; see [Document.common]. It ends
// with the document's dates if it has any, which requires [FormatThird].
const packedMark = "\x00kb1"

var errPacked = errors.New("a record is truncated or too long")

// FreezePacked is Freeze in the packed form, which the first release cannot read.
func (k *KB) FreezePacked() func() ([]byte, error) { return k.freeze(image.pack) }

// common lists the fields that most documents have. The order is the stored format, so changing
// the list requires a new packedMark. Unlisted fields are stored as rare fields.
func (d *Document) common(c fieldCoder) {
	c.text(&d.ID)
	c.text(&d.Name)
	c.text(&d.MediaType)
	c.text(&d.Origin)
	c.text(&d.Site)
	c.text(&d.Batch)
	c.metadata(&d.Metadata, &d.Types)
	c.number(&d.Version)
	d.Source.common(c)
	c.text(&d.Attempt)
	c.count(&d.Chunked)
	c.text(&d.Model)
	c.count(&d.Runs)
	c.small((*uint8)(&d.State))
	c.small((*uint8)(&d.OnDuplicate))
	c.flag(&d.Renewed)
	c.flag(&d.Unchanged)
	d.Content.common(c)
	c.live(&d.Live)
	c.live(&d.Next)
	c.live(&d.Former)
	c.time(&d.Created)
	c.time(&d.VersionAt)
	c.time(&d.ExpireAt)
	c.time(&d.Updated)
	c.number(&d.CreatedSeq)
	c.number(&d.UpdatedSeq)
	c.numbers(&d.Earlier)
	c.number(&d.Shown)
}

func (s *Source) common(c fieldCoder) {
	c.text(&s.Blob)
	c.number(&s.Size)
	c.text(&s.SHA256)
	c.text(&s.URL)
	c.text(&s.MediaType)
	c.text(&s.ETag)
	c.text(&s.LastModified)
	c.text(&s.File)
}

func (t *Content) common(c fieldCoder) {
	c.text(&t.MediaType)
	c.text(&t.Language)
	c.text(&t.Title)
	c.count(&t.Pages)
}

func (l *Live) common(c fieldCoder) {
	c.number(&l.Version)
	c.text(&l.Attempt)
	c.count(&l.Chunks)
	c.flag(&l.Embedded)
	c.text(&l.Model)
	c.text(&l.Vectors)
	c.number(&l.Generation)
	l.Content.common(c)
	c.text(&l.Blob)
	c.text(&l.File)
}

func (im image) pack() ([]byte, error) {
	docs := im.Documents
	im.Documents = nil
	head, err := im.encode()
	if err != nil {
		return nil, err
	}
	const usual = 480 // typical bytes per document
	out := appendRecord(append(make([]byte, 0, len(head)+usual*len(docs)), packedMark...), head)
	var w fieldWriter
	var rest Document
	for _, d := range docs {
		rest, w.out = *d, w.out[:0]
		rest.access, rest.bound = nil, nil // restored from Rule and the rules of folders
		rest.inherited = nil
		dates := rest.takeDates()
		rest.common(&w)
		dates.write(&w)
		var rare []byte
		if !isZero(&rest) {
			if rare, err = json.Marshal(&rest); err != nil {
				return nil, err
			}
		}
		out = appendRecord(appendRecord(out, rare), w.out)
	}
	return out, nil
}

// decode reads either form.
func (im *image) decode(data []byte) error {
	data, packed := bytes.CutPrefix(data, []byte(packedMark))
	if !packed {
		return json.Unmarshal(data, im)
	}
	head, data := cutRecord(data)
	if err := json.Unmarshal(head, im); err != nil {
		return err
	}
	var r fieldReader
	for len(data) > 0 {
		var rare, common []byte
		rare, data = cutRecord(data)
		common, data = cutRecord(data)
		d := new(Document)
		if len(rare) > 0 {
			if err := json.Unmarshal(rare, d); err != nil {
				return err
			}
		}
		r = fieldReader{in: common, texts: string(common)}
		d.common(&r)
		d.readDates(&r)
		if r.failed || len(r.in) > 0 {
			return errPacked
		}
		im.Documents = append(im.Documents, d)
	}
	return nil
}

func isZero[T any](v *T) bool { return reflect.ValueOf(v).Elem().IsZero() }

func appendRecord(b, record []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(record))), record...)
}

// cutRecord splits off the first record. It returns nil if the record is truncated.
func cutRecord(b []byte) (record, rest []byte) {
	n, used := binary.Uvarint(b)
	if used <= 0 || n > uint64(len(b)-used) {
		return nil, nil
	}
	return b[used : used+int(n)], b[used+int(n):]
}

// packedDates are the date that was set, and those in the properties of the newest and the searchable version.
type packedDates [3]time.Time

// takeDates moves the dates out of d, which is a shallow copy.
func (d *Document) takeDates() packedDates {
	dates := packedDates{takeAndZero(&d.Date), takeAndZero(&d.Content.Date)}
	if d.Live != nil && !d.Live.Date.IsZero() {
		d.Live = new(*d.Live)
		dates[2] = takeAndZero(&d.Live.Date)
	}
	return dates
}

func (p packedDates) write(w *fieldWriter) {
	if p == (packedDates{}) {
		return
	}
	for i := range p {
		w.time(&p[i])
	}
}

func (d *Document) readDates(r *fieldReader) {
	if len(r.in) == 0 {
		return
	}
	var live time.Time
	r.time(&d.Date)
	r.time(&d.Content.Date)
	r.time(&live)
	if d.Live != nil {
		d.Live.Date = live
	}
}
