package kb

import (
	"fmt"
	"reflect"
	"testing"
	"time"
)

// fillFields gives each field a value of its own, also those that are added later.
func fillFields(v reflect.Value, n *int, depth int) {
	*n++
	switch {
	case !v.CanSet() || depth > 8:
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(int64(*n), 7).UTC()))
	case v.CanInt():
		v.SetInt(int64(*n))
	case v.CanUint():
		v.SetUint(uint64(1 + *n%2))
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.String:
		v.SetString(fmt.Sprint("größe ", *n))
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillFields(v.Elem(), n, depth+1)
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillFields(v.Index(0), n, depth+1)
	case v.Kind() == reflect.Map:
		value := reflect.New(v.Type().Elem()).Elem()
		fillFields(value, n, depth)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf("key"), value)
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			fillFields(v.Field(i), n, depth)
		}
	}
}

func encoded(t testing.TB, encode func() ([]byte, error)) []byte {
	t.Helper()
	data, err := encode()
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// readyKB has documents as an ingest leaves them.
func readyKB(t testing.TB, docs int) *KB {
	t.Helper()
	k, content := New("docs"), Content{MediaType: "text/markdown", Language: "en", Title: "Handbook"}
	events := []Event{&Created{UID: "u"}}
	for i := range docs {
		id := fmt.Sprintf("%036d", i)
		events = append(events,
			&DocumentAdded{
				ID:      id,
				Version: 1,
				Name:    "handbook.md",
				Source:  Source{Blob: id, Size: 4096, SHA256: fmt.Sprintf("%064x", i)},
			},
			&DocumentStarted{ID: id, Version: 1, Attempt: id, Stage: StateParsing},
			&DocumentChunked{ID: id, Version: 1, Attempt: id, Chunks: 5, Model: "m", Content: content},
			&DocumentIndexed{ID: id, Version: 1, Attempt: id, Chunks: 5, Model: "m", Content: content})
	}
	for i, e := range events {
		if err := k.Apply(int64(i+1), time.Now().UTC(), e); err != nil {
			t.Fatal(err)
		}
	}
	return k
}

func TestINV12_APackedSnapshotKeepsEveryField(t *testing.T) {
	full := new(Document)
	fillFields(reflect.ValueOf(full).Elem(), new(0), 0)
	im := image{
		UID:       "u",
		Documents: []*Document{full, {}, {Live: &Live{}}, readyKB(t, 1).Documents.table.pages[0].open[0]},
	}
	want := string(encoded(t, im.encode))
	var back image
	if err := back.decode(encoded(t, im.pack)); err != nil {
		t.Fatal(err)
	}
	if got := string(encoded(t, back.encode)); got != want {
		t.Errorf("read\n%s\nwant\n%s", got, want)
	}
	if string(encoded(t, im.encode)) != want {
		t.Error("packing changed the documents")
	}
}

// P9: else each document of a snapshot is read from JSON again.
func TestAReadyDocumentHasNoRareFields(t *testing.T) {
	rest := *readyKB(t, 1).Documents.table.pages[0].open[0]
	if rest.common(&fieldWriter{}); !isZero(&rest) {
		t.Errorf("Document.common leaves %+v", rest)
	}
}

func TestAPackedDocumentThatIsCutOffIsRefused(t *testing.T) {
	data := encoded(t, readyKB(t, 1).FreezePacked())
	_, document := cutRecord(data[len(packedMark):])
	for n := 1; n < len(document); n++ {
		if _, err := Restore("docs", data[:len(data)-n]); err == nil {
			t.Fatalf("read without its last %d bytes", n)
		}
	}
}

func BenchmarkRestore(b *testing.B) {
	k := readyKB(b, 20_000)
	for form, freeze := range map[string]func() ([]byte, error){"json": k.Freeze(), "packed": k.FreezePacked()} {
		data := encoded(b, freeze)
		b.Run(form, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := Restore("docs", data); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
