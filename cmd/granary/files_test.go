//go:build unix

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const slidesInXML = `<office:document xmlns:office="urn:oasis:names:tc:opendocument:xmlns:office:1.0"
 xmlns:draw="urn:oasis:names:tc:opendocument:xmlns:drawing:1.0" xmlns:text="urn:oasis:names:tc:opendocument:xmlns:text:1.0"
 office:mimetype="application/vnd.oasis.opendocument.presentation"><office:body><office:presentation>
<draw:page><draw:frame><draw:text-box><text:p>The doors open at eight.</text:p></draw:text-box></draw:frame></draw:page>
<draw:page><draw:frame><draw:text-box><text:p>Lunch is served at noon.</text:p></draw:text-box></draw:frame></draw:page>
</office:presentation></office:body></office:document>`

const mailWithArchive = `From: mill@example.com
To: bakery@example.com
Subject: Flour
Content-Type: multipart/mixed; boundary=b

--b
Content-Type: text/plain; charset=iso-8859-1
Content-Transfer-Encoding: quoted-printable

The rye is =E0 la carte.
--b
Content-Disposition: attachment; filename=prices.7z
Content-Transfer-Encoding: base64

N3q8ryccAAQAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=
--b--
`

func TestFilesAreCitedByPageAndWarnOfSkippedContent_K4(t *testing.T) {
	data, folder := t.TempDir(), t.TempDir()
	s := serve(t, currentVersion, filepath.Join(data, "dev-key"), "--dev", "--data", data)
	s.run("dev", "kb", "create", "hall")
	check(t, os.WriteFile(filepath.Join(folder, "day.fodp"), []byte(slidesInXML), 0o600),
		os.WriteFile(filepath.Join(folder, "flour.eml"), []byte(mailWithArchive), 0o600))

	_, told, code := s.try("dev", nil, "doc", "add", "hall", folder, "--wait")
	if code != 0 ||
		!strings.Contains(told, "warning      flour.eml: attachment “prices.7z” was skipped: this is a 7z archive") {
		t.Errorf("adding ended with %d: %s", code, told)
	}
	if text := s.run("dev", "doc", "text", "hall", "flour.eml"); !strings.Contains(text, "The rye is à la carte.") {
		t.Errorf("the mail reads %q", text)
	}
	found := s.answer(question{As: "dev", Args: []string{"search", "hall", "lunch at noon", "--top", "1", "--json"}})
	want := parseAnswer(`{"hits": [{"page": 2, "text": "Lunch is served at noon."}]}`)
	if missing := missingFields("", want, found); len(missing) > 0 {
		t.Error(missing)
	}
}
