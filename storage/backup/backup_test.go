package backup_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/storage/backup"
)

func check(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// encode returns a backup with one table of two columns.
func encode(t testing.TB, h backup.Header, table string, rows ...[]any) []byte {
	t.Helper()
	var file bytes.Buffer
	w, err := backup.NewWriter(&file, h)
	check(t, err)
	check(t, w.StartTable(backup.Table{Name: table, Columns: []string{"a", "b"}}))
	for _, row := range rows {
		check(t, w.WriteRow(row))
	}
	check(t, w.Close(nil))
	return file.Bytes()
}

func verify(ctx context.Context, file []byte) (*backup.Summary, error) {
	r, err := backup.NewReader(bytes.NewReader(file))
	if err != nil {
		return nil, err
	}
	return backup.Verify(ctx, r, nil)
}

func TestO1_ASummaryCountsTheEventsInBlocks(t *testing.T) {
	var file bytes.Buffer
	w, err := backup.NewWriter(&file, backup.Header{})
	check(t, err)
	check(t,
		w.StartTable(backup.Table{Name: "owner", Columns: []string{"tenant", "kind", "id", "head", "erased"}}),
		w.WriteRow([]any{"acme", "kb", "shop", int64(41), int64(0)}),
		w.StartTable(backup.Table{Name: "events", Columns: []string{"tenant", "type"}}),
		w.WriteRow([]any{"acme", "kb.created"}),
		w.WriteRow([]any{"acme", "block:40"}),
		w.Close(nil))

	summary, err := verify(t.Context(), file.Bytes())
	check(t, err)
	if got := summary.Tenants[0].Events; got != 41 {
		t.Errorf("got %d events, want 41", got)
	}
}

func TestO1_RowsAreReadAsWrittenAcrossFrames(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	values := []any{
		nil,
		int64(0),
		int64(math.MinInt64),
		int64(math.MaxInt64),
		[]byte{},
		[]byte("a\x00b"),
		bytes.Repeat([]byte{7}, 40_000),
	}
	rows := make([][]any, 300)
	for i := range rows {
		rows[i] = []any{values[random.IntN(len(values))], values[random.IntN(len(values))]}
	}
	r, err := backup.NewReader(bytes.NewReader(encode(t, backup.Header{}, "events", rows...)))
	check(t, err)
	n := 0
	for r.NextTable() {
		for ; r.Next(); n++ {
			for i, got := range r.Values() {
				gotBytes, isBytes := got.([]byte)
				wantBytes, wantsBytes := rows[n][i].([]byte)
				if isBytes != wantsBytes || isBytes && (gotBytes == nil || !bytes.Equal(gotBytes, wantBytes)) ||
					!isBytes && got != rows[n][i] {
					t.Fatalf("row %d, column %d: got %.20v, want %.20v", n, i, got, rows[n][i])
				}
			}
		}
	}
	if check(t, r.Err()); n != len(rows) {
		t.Errorf("read %d of %d rows", n, len(rows))
	}
}

func TestO1_EveryTruncationAndEveryChangedByteIsDetected(t *testing.T) {
	file := encode(t, backup.Header{}, "events", []any{int64(1), "one"}, []any{nil, "one"})
	damaged := map[string][]byte{"a trailing byte": append(slices.Clone(file), 0)}
	for i := range file {
		changed := slices.Clone(file)
		changed[i] ^= 0x10
		damaged[fmt.Sprint("a change at ", i)], damaged[fmt.Sprint("a truncation at ", i)] = changed, file[:i]
	}
	// Frames that are intact by themselves, but from two backups.
	other := encode(t, backup.Header{}, "events", []any{int64(2), "one"}, []any{nil, "one"})
	trailer := bytes.LastIndex(file, []byte(`{"sha256"`)) - 5
	damaged["another backup's rows"] = slices.Concat(other[:trailer], file[trailer:])
	for name, data := range damaged {
		if _, err := verify(t.Context(), data); !errors.Is(err, backup.ErrInvalid) {
			t.Errorf("%s: %v", name, err)
		}
	}
	verified, err := verify(t.Context(), file)
	check(t, err)
	r, err := backup.NewReader(bytes.NewReader(other))
	check(t, err)
	r.Expect(verified)
	if _, err := backup.Verify(t.Context(), r, nil); !errors.Is(err, backup.ErrInvalid) {
		t.Errorf("a file that was replaced after its verification: %v", err)
	}
}

func TestO1_BackupsOfNewerReleasesAreRefused(t *testing.T) {
	for name, file := range map[string][]byte{
		"data format": encode(t, backup.Header{DataFormat: kb.FormatNewest + 1}, "events"),
		"table":       encode(t, backup.Header{}, "later"),
	} {
		if _, err := verify(t.Context(), file); !errors.Is(err, backup.ErrNewer) {
			t.Errorf("a newer %s: %v", name, err)
		}
	}
}

func FuzzVerify(f *testing.F) {
	f.Add(encode(f, backup.Header{}, "tenant_keys", []any{int64(1), "one"}, []any{nil, "one"}))
	f.Fuzz(func(t *testing.T, file []byte) {
		if _, err := verify(t.Context(), file); err != nil && !errors.Is(err, backup.ErrInvalid) &&
			!errors.Is(err, backup.ErrNewer) {
			t.Fatal(err)
		}
	})
}

func TestO1_ScheduleKeepsTheNewestVerifiedBackups(t *testing.T) {
	dir := backup.Directory{Path: t.TempDir(), StoreID: "0a"}
	foreign := filepath.Join(dir.Path, "granary-0b-19990101T000000Z.backup")
	check(t, os.WriteFile(foreign, nil, 0o600))
	synctest.Test(t, func(t *testing.T) {
		var corrupt, paused atomic.Bool
		start := time.Now()
		s := &backup.Schedule{
			Directory: dir,
			Every:     time.Hour,
			Keep:      2,
			Paused:    paused.Load,
			Logger:    slog.New(slog.DiscardHandler),
			Keyring:   func() backup.Keyring { return nil },
			Write: func(_ context.Context, start backup.StartFunc) error {
				w, err := start(backup.Header{})
				if err != nil || corrupt.Load() {
					return err
				}
				return w.Close(nil)
			},
		}
		go s.Run(t.Context())
		expect := func(after time.Duration, failures int64, ages ...time.Duration) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			files, _, err := dir.List(t.Context(), time.Now())
			check(t, err)
			var got []time.Duration
			for _, f := range files {
				got = append(got, f.Created.Sub(start))
			}
			entries, err := os.ReadDir(dir.Path)
			status := s.Status()
			check(t, err)
			if !slices.Equal(got, ages) || len(entries) != len(ages)+1 || status.Failures != failures ||
				status.Newest != files[len(files)-1] {
				t.Fatalf("after %v: backups of %v among %d files, and %+v",
					time.Since(start), got, len(entries), status)
			}
		}
		expect(time.Minute, 0, 0)
		expect(2*time.Hour, 0, time.Hour, 2*time.Hour)
		corrupt.Store(true)
		expect(time.Hour+20*time.Minute, 3, time.Hour, 2*time.Hour)
		corrupt.Store(false)
		expect(10*time.Minute, 3, 2*time.Hour, 3*time.Hour+30*time.Minute)
		paused.Store(true)
		expect(5*time.Hour, 3, 2*time.Hour, 3*time.Hour+30*time.Minute)
	})
	_, err := os.Stat(foreign)
	check(t, err)
}
