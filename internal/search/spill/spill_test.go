package spill

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"slices"
	"testing"
)

func TestN2_FilesOfVectorsAreEncryptedAndUnlinked_INV15(t *testing.T) {
	s := NewStore(t.TempDir(), slog.New(slog.DiscardHandler))
	defer s.Close()
	rows := slices.Repeat([]int8{'r', 'o', 'w', 's'}, 16)
	f, err := s.Create(32)
	if err != nil || f.Append(rows) != nil {
		t.Fatal(err)
	}
	stored := make([]byte, f.offset(f.Len()))
	if _, err := f.file.ReadAt(stored, 0); err != nil || bytes.Contains(stored, []byte("rowsrows")) {
		t.Errorf("a row is in plain text, or %v", err)
	}
	if names, err := os.ReadDir(s.dir); err != nil || len(names) > 0 {
		t.Error(names, err)
	}
	var read []int8
	f.Read(0, 2, func(_ int, block []int8) { read = append(read, block...) })
	if !slices.Equal(read, rows) || f.Err() != nil {
		t.Errorf("read %v, %v", read, f.Err())
	}
	f.file.WriteAt(stored[:f.offset(1)], f.offset(1)) // a valid row in another's place
	if f.Read(1, 2, func(int, []int8) {}); !errors.Is(f.Err(), ErrUnreadable) {
		t.Errorf("a moved row gives %v", f.Err())
	}
}
