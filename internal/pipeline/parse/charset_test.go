package parse

import (
	"cmp"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

func TestCharsetsOfShortTextsAreDetected_K4(t *testing.T) {
	for _, c := range [][2]string{
		{"windows-1250", "Młyn stoi nad rzeką, mąka jest świeża."},
		{"windows-1250", "Mlynář veze žito přes řeku."},
		{"iso-8859-2", "Młyn stoi nad rzeką, mąka jest świeża."},
		{"windows-1251", "Мельник везёт муку в город."},
		{"windows-1251", "Мірошник їде до міста з борошном."},
		{"koi8-r", "Мельник везёт муку в город."},
		{"ibm866", "Мельник везёт муку в город."},
		{"windows-1252", "Le meunier achète du blé à la ferme."},
		{"windows-1252", "The miller’s flour costs £5 – “cheap”."},
		{"windows-1253", "Ο μυλωνάς αλέθει το σιτάρι."},
		{"windows-1254", "Değirmenci buğdayı öğütüp satıyor."},
		{"windows-1255", "הטוחן מוכר קמח בשוק של העיר."},
		{"windows-1256", "يبيع الطحان الدقيق في السوق."},
		{"windows-1257", "Malūnininkas veža grūdus į miestą."},
		{"windows-874", "โรงสีอยู่ริมแม่น้ำ"},
		{"iso-2022-jp", "水車で小麦をひきます。"},
		{"shift_jis", "水車で小麦をひきます。"},
		{"euc-jp", "水車で小麦をひきます。"},
		{"euc-kr", "방앗간에서 밀가루를 만듭니다."},
		{"gbk", "磨坊每天早上八点开门。"},
		{"big5", "磨坊每天早上八點開門。"},
		{"ibm437", "Der Müller trägt schöne Säcke über die Straße."},
		{"ibm850", "O moleiro não põe o pão na estação."},
		{"macintosh", "Der Müller trägt schöne Säcke über die Straße."},
		{"utf-16le", "Мельник везёт муку в город."},
		{"utf-32be", "The miller"},
	} {
		if p := parsetest.MustParse(t, "a.txt", "", parsetest.InCharset(t, c[0], c[1])); p.Text != c[1] {
			t.Errorf("%s was read as %s: %q", c[0], p.Charset, p.Text)
		}
	}
}

func TestUnsureCharsetSaysHowToNameAnother_K4(t *testing.T) {
	raw := parsetest.InCharset(t, "windows-1257", "name,town\nBo,Cēsis\n")
	p := parsetest.MustParse(t, "a.csv", "", raw)
	if len(p.Warnings) != 1 || !strings.Contains(p.Warnings[0], "detected as "+p.Charset) ||
		!strings.Contains(p.Warnings[0], `--type "text/plain; charset=`) {
		t.Errorf("warnings %q", p.Warnings)
	}
	p = parsetest.MustParse(t, "a.csv", "text/plain; charset=windows-1257", raw)
	if !strings.Contains(p.Text, "Cēsis") || p.MediaType != core.TypeCSV || len(p.Warnings) > 0 {
		t.Errorf("%+v", p)
	}
	if p := parsetest.MustParse(t, "a.txt", "", parsetest.InCharset(t, "windows-1251",
		"Мельник везёт муку в город.")); len(p.Warnings) > 0 {
		t.Errorf("a sure guess warns: %q", p.Warnings)
	}
	if p := parsetest.MustParse(t, "a.txt", "text/plain; charset=cp9999",
		raw); !strings.Contains(strings.Join(p.Warnings, ""), `"cp9999" is unknown`) {
		t.Errorf("warnings %q", p.Warnings)
	}
}

func TestCharsetsGoByTheirCommonNames_K4(t *testing.T) {
	for label, want := range map[string]string{
		"CP850":    "ibm850",
		"437":      "ibm437",
		"cp932":    "shift_jis",
		"Latin-1":  "windows-1252",
		"MacRoman": "macintosh",
		"win1250":  "windows-1250",
		"cp874":    "windows-874",
		"euc_kr":   "euc-kr",
		"ms950":    "big5",
		"klingon":  "",
		"cp":       "",
	} {
		if got := core.CanonicalCharset(label); got != want {
			t.Errorf("%s: got %q, want %q", label, got, want)
		}
	}
}

func TestCharsetIsDetectedFromLettersFarIntoTheFile_K4(t *testing.T) {
	for _, before := range []string{strings.Repeat("only ASCII here\n",
		70_000), strings.Repeat("Kraków Łódka\n", 20_000)} {
		want := before + "Mąka jest świeża, a młyn śpi."
		if d := core.DecodeText(parsetest.InCharset(t, "iso-8859-2", want), ""); d.Text != want {
			t.Errorf("read as %s", d.Charset)
		}
	}
}

func TestOldMacLineEndsEndLinesAndKeepOffsets_K4(t *testing.T) {
	src := "# Mill\r\rOne\rtwo\r\r- rye\r"
	p := parsetest.MustParse(t, "a.md", "", []byte(src))
	parsetest.WantOutline(t, p, "h1 # Mill\np One⏎two\nli - rye")
	if len(p.Text) != len(src) || strings.Index(p.Text, "rye") != strings.Index(src, "rye") {
		t.Errorf("offsets moved: %q", p.Text)
	}
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.txt", "", []byte("a\r\rb\r\r\nc\x1A")), "p a\np b\r\r⏎c")
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.csv", "", []byte("name,tons\rrye,9\roats,3\r")),
		"table name: rye; tons: 9⏎name: oats; tons: 3")
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.srt", "", []byte("1\r00:00:01,000 --> 00:00:02,000\rHello\r")),
		"p Hello")
}

func TestColourCodesDoNotStickToWords_K4(t *testing.T) {
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.log", "", []byte("\x1B[1;32mready\x1B[0m \x1B[x")), "p ready [x")
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.json", "", []byte(`{"a":"\u001b[31mfailed\u001b[m"}`)),
		"p a: failed")
}

func FuzzCharset(f *testing.F) {
	f.Add([]byte("M\xB3yn \x90\x85\x8E\xD4 \x81\x30"), "")
	f.Add([]byte("\x1B$B?e\x1B(B\r"), "hz-gb-2312")
	f.Fuzz(func(t *testing.T, raw []byte, label string) {
		if d := core.DecodeText(raw, label); d.Text != core.StripControl(strings.ToValidUTF8(d.Text, "")) ||
			d.Charset == "" {
			t.Errorf("%+v", d)
		}
	})
}

func TestMojibakeIsRepairedOrReported_K4(t *testing.T) {
	twice := func(charset, text string) []byte {
		out, err := core.EncodingOf(core.CharsetWindows1252).NewDecoder().Bytes(parsetest.InCharset(t, charset, text))
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	const russian, chinese = "Мельник везёт муку в город.", "磨坊每天早上八點開門。"
	for name, c := range map[string]struct {
		raw                     []byte
		declared, want, warning string
	}{
		"UTF-8":          {twice(core.CharsetUTF8, "Der Müller"), "", "Der Müller", "repaired and read as utf-8"},
		"its signs":      {twice(core.CharsetUTF8, "The miller’s flour"), "", "The miller’s flour", "repaired"},
		"declared":       {twice("big5", chinese), "big5", chinese, "repaired and read as big5"},
		"not declared":   {twice("windows-1251", russian), "", string(twice("windows-1251", russian)), "looks like windows-1251"},
		"Portuguese":     {[]byte("A estação, a ação, a nação, a lição e a moção."), "windows-1251", "", ""},
		"French":         {[]byte("Il dit «CAFÉ» et part."), "", "", ""},
		"an alphabet":    {[]byte("àÀâÂäÄçÇéÉèÈêÊëËîÎïÏôÔùÙûÛüÜ"), "", "", ""},
		"about mistakes": {[]byte("Müller becomes MÃ¼ller."), "", "", ""},
	} {
		d := core.DecodeText(c.raw, c.declared)
		if got := strings.Join(d.Warnings, "; "); d.Text != cmp.Or(c.want, string(c.raw)) ||
			!strings.Contains(got, c.warning) || c.warning == "" && got != "" {
			t.Errorf("%s: %q, %q", name, d.Text, got)
		}
	}
	mail := "From: mill@example.com\nSubject: " + string(
		twice("big5", chinese),
	) + "\nContent-Type: text/plain; charset=big5\n\nSee above.\n"
	if p := parsetest.MustParse(t, "a.eml", "", []byte(mail)); p.Title != chinese || len(p.Warnings) != 1 {
		t.Errorf("a subject: %q, %q", p.Title, p.Warnings)
	}
}
