package unpack_test

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/traditionalchinese"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/unpack"
)

// scratch is a temporary file in memory that counts the open ones.
type scratch struct {
	bytes.Buffer
	open *int
}

func (s *scratch) ReadAt(p []byte, at int64) (int, error) {
	return bytes.NewReader(s.Bytes()).ReadAt(p, at)
}

func (s *scratch) Remove() error {
	*s.open--
	return nil
}

// zipOf and tarOf take pairs of name and content.
func zipOf(files ...string) string {
	var b strings.Builder
	w := zip.NewWriter(&b)
	for i := 0; i < len(files); i += 2 {
		f, _ := w.Create(files[i])
		io.WriteString(f, files[i+1])
	}
	w.Close()
	return b.String()
}

func tarOf(files ...string) string {
	var b strings.Builder
	w := tar.NewWriter(&b)
	for i := 0; i < len(files); i += 2 {
		if target, ok := strings.CutPrefix(files[i+1], "->"); ok {
			w.WriteHeader(&tar.Header{Name: files[i], Typeflag: tar.TypeSymlink, Linkname: target})
			continue
		}
		w.WriteHeader(&tar.Header{Name: files[i], Size: int64(len(files[i+1]))})
		io.WriteString(w, files[i+1])
	}
	w.Close()
	return b.String()
}

func gzipOf(text string) string {
	var b strings.Builder
	w := gzip.NewWriter(&b)
	io.WriteString(w, text)
	w.Close()
	return b.String()
}

var limits = unpack.Limits{Files: 12, Depth: 3, MemberBytes: 1 << 20, TotalBytes: 64 << 10, Ratio: 200}

// list returns a line for each member and warning, and the number of members that were delivered.
func list(t testing.TB, name, data string) (string, int, error) {
	open, members := 0, 0
	defer func() {
		if open != 0 {
			t.Errorf("%d temporary files are left", open)
		}
	}()
	a, err := unpack.Open(context.Background(), unpack.Source{
		Name:       name,
		Data:       strings.NewReader(data),
		Size:       int64(len(data)),
		Limits:     limits,
		NewScratch: func() (unpack.Scratch, error) { open++; return &scratch{open: &open}, nil },
	})
	if err != nil {
		return "", 0, err
	}
	var out strings.Builder
	err = a.Each(context.Background(), func(m unpack.Member) error {
		if !utf8.ValidString(m.Path) || strings.ContainsFunc(m.Path, unicode.IsControl) ||
			strings.Contains("/"+m.Path+"/", "/../") ||
			m.Path[0] == '/' {
			t.Errorf("unsafe path %q", m.Path)
		}
		body, err := io.ReadAll(m.Body)
		members++
		fmt.Fprintf(&out, "%s=%s\n", m.Name, body)
		return err
	})
	return strings.TrimSpace(out.String() + strings.Join(a.Warnings(), "\n")), members, err
}

func TestEachFileOfAnArchiveIsAMember_K4(t *testing.T) {
	z, _ := zstd.NewWriter(nil)
	defer z.Close()
	for _, c := range []struct{ name, data, want string }{
		{"nested.zip", zipOf("Part-1.zip", zipOf("a/b.md", "B", "c.tgz", gzipOf(tarOf("./d.txt", "D"))), "e.txt", "E"),
			"Part-1.zip/a/b.md=B\nPart-1.zip/c.tgz/d.txt=D\ne.txt=E"},
		{"names.zip", zipOf(`dir\win.txt`, "W", "../../up.txt", "U", "Gr\x81n.txt", "G", "Cafe\u0301\n.txt", "C", "dir/", ""),
			"dir/win.txt=W\nup.txt=U\nGrün.txt=G\nCafé_.txt=C"},
		{"mac.zip", zipOf("__MACOSX/._a.txt", "x", ".git/config", "x", "~$a.docx", "x", "logo.png", "x", "a.txt", "A", "./a.txt", "again"),
			"a.txt=A\nskipped (image or unsupported type): \"logo.png\"\nskipped (same path as an earlier file): \"a.txt\""},
		{"links.tar", tarOf("link.txt", "->other.txt"), "the archive has no supported files\nskipped (not a regular file): \"link.txt\""},
		{"a.tar.zst", string(z.EncodeAll([]byte(tarOf("z.txt", "Z")), nil)), "z.txt=Z"},
		{"logs/prices.csv.gz", gzipOf("a,b"), "prices.csv=a,b"},
		{"slack.zip", zipOf("mill/2024-03-01.json", `[{"user":"U1","text":"ask <@U2>"}]`,
			"users.json", `[{"id":"U1","team_id":"T","name":"miller"},{"id":"U2","team_id":"T","profile":{"real_name":"Night Shift"}}]`),
			`mill/2024-03-01.json=[{"text":"ask \u003c@U2|Night Shift\u003e","user":"U1","user_profile":{"real_name":"miller"}}]`},
		{"bot.zip", zipOf("users.json", `[{"id":"U1","team_id":"T","name":"miller"}]`, "a/2024-03-01.json",
			`[{"blocks":[{"text":"<@U1>"}, {"user_id": "U1"}]}]`),
			`a/2024-03-01.json=[{"blocks":[{"text":"\u003c@U1|miller\u003e"},{"user_id":"U1","user_name":"miller"}]}]`},
		{"other.zip", zipOf("users.json", `[{"id":"7","name":"miller"}]`), `users.json=[{"id":"7","name":"miller"}]`},
	} {
		if got, _, err := list(t, c.name, c.data); err != nil || got != c.want {
			t.Errorf("%s: %v\n%s\nwant\n%s", c.name, err, got, c.want)
		}
	}
}

func TestZIPNamesAreReadInTheirCodePage_K4(t *testing.T) {
	for name, codePage := range map[string]encoding.Encoding{
		"製粉/価格表.txt":                 japanese.ShiftJIS,
		"会议记录.txt":                   simplifiedchinese.GBK,
		"會議記錄.txt":                   traditionalchinese.Big5,
		"회의록.txt":                    korean.EUCKR,
		"Договор.txt":                charmap.CodePage866,
		"Zażółć/Umowa sprzedaży.txt": charmap.CodePage852,
		"Übersicht Größen.txt":       charmap.CodePage437,
		"Relatório de produção.txt":  charmap.CodePage850,
		"Résumé.txt":                 charmap.CodePage437,
	} {
		raw, _ := codePage.NewEncoder().String(name)
		if got, _, err := list(t, "a.zip", zipOf(raw, "A")); err != nil || got != name+"=A" {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

// A member's path is its identity. If it changed, reprocessing would replace the member and lose its access rule.
func TestADecodedNameLeavesThePathOfAMember_M1(t *testing.T) {
	const raw, name = "\x91\x92.txt", "Τιμές.txt"
	var b strings.Builder
	w := zip.NewWriter(&b)
	extra := binary.LittleEndian.AppendUint32(
		[]byte{0x75, 0x70, byte(5 + len(name)), 0, 1},
		crc32.ChecksumIEEE([]byte(raw)),
	)
	w.CreateHeader(&zip.FileHeader{Name: raw, Extra: append(extra, name...)})
	w.Close()
	a, err := unpack.Open(t.Context(), unpack.Source{
		Data:   strings.NewReader(b.String()),
		Size:   int64(b.Len()),
		Limits: limits,
	})
	if err != nil {
		t.Fatal(err)
	}
	var got unpack.Member
	if err := a.Each(
		t.Context(),
		func(m unpack.Member) error { got = m; return nil },
	); err != nil || got.Path != "æÆ.txt" ||
		got.Name != name {
		t.Errorf("path %q, name %q, %v", got.Path, got.Name, err)
	}
}

func TestAnArchivePastALimitGivesNoMember_C4(t *testing.T) {
	var many []string
	for i := range 7 {
		many = append(many, fmt.Sprint(i, ".txt"), "x")
	}
	large, whole := strings.Repeat("x", 40<<10), gzipOf(tarOf("a.txt", "A"))
	for name, c := range map[string]struct{ data, reason string }{
		"files in nested archives":    {zipOf("a.zip", zipOf(many...), "b.tar", tarOf(many...)), "ARCHIVE_TOO_LARGE"},
		"bytes":                       {zipOf("a.txt", large, "b.zip", zipOf("c.txt", large)), "ARCHIVE_TOO_LARGE"},
		"bytes of files that are out": {gzipOf(tarOf("a.txt", "A", "b.png", large, "c.png", large)), "ARCHIVE_TOO_LARGE"},
		"depth":                       {zipOf("a.txt", "A", "b.zip", zipOf("c.zip", zipOf("d.zip", zipOf()))), "TOO_DEEP"},
		"truncated":                   {whole[:len(whole)-6], "MALFORMED"},
	} {
		if _, members, err := list(t, "a", c.data); pipeline.FailureOf(err) != c.reason || members > 0 {
			t.Errorf("%s: %d members, %v", name, members, err)
		}
	}
}

func FuzzArchive(f *testing.F) {
	f.Add(zipOf("a.zip", zipOf("b.txt", "B")))
	f.Add(
		tarOf(
			"users.json",
			`[{"id":"U1","team_id":"T","name":"n"}]`,
			"2024-03-01.json",
			`[null,{"user":"U1","text":"<@U1>"}]`,
		),
	)
	f.Add(gzipOf(tarOf("a.gz", gzipOf("A"))))
	f.Fuzz(func(t *testing.T, data string) {
		out, members, err := list(t, "a.gz", data)
		if _, clear := errors.AsType[*pipeline.Error](err); err != nil && !clear || members > limits.Files ||
			len(out) > 1<<20 {
			t.Errorf("%d members, %d bytes, %v", members, len(out), err)
		}
	})
}
