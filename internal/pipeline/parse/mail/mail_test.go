package mail

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

const (
	mailTop     = "From: mill@example.com\nTo: bakery@example.com\nSubject: Rye\nDate: Tue, 5 Mar 2024 09:30:00 +0100\nMessage-ID: <1@example.com>\n"
	mailTopText = "h1 Rye\np From: mill@example.com⏎To: bakery@example.com⏎Date: 2024-03-05 09:30 +01:00\n"
)

func mailParts(kind string, parts ...string) string {
	return "Content-Type: multipart/" + kind + "; boundary=\"" + kind + "\"\n\n--" + kind + "\n" + strings.Join(
		parts,
		"\n--"+kind+"\n",
	) + "\n--" + kind + "--\n"
}

func mailAttached(name, mediaType, data string) string {
	return "Content-Type: " + mediaType + "\nContent-Disposition: attachment; filename=\"" + name + "\"\nContent-Transfer-Encoding: base64\n\n" + base64.StdEncoding.EncodeToString(
		[]byte(data),
	)
}

func wantMailWarnings(t *testing.T, p *pipeline.Parsed, words ...string) {
	t.Helper()
	if len(p.Warnings) != len(words) {
		t.Fatalf("warnings %q, want one each with %q", p.Warnings, words)
	}
	for i, word := range words {
		if !strings.Contains(p.Warnings[i], word) {
			t.Errorf("warning %q lacks %q", p.Warnings[i], word)
		}
	}
}

func TestAMailGivesHeaderBodyAndAttachments_K4(t *testing.T) {
	src := mailTop + mailParts("mixed",
		mailParts("alternative", "\nThe rye is in.", mailParts("related",
			"Content-Type: text/html\n\n<h1>News</h1><p>The rye is in.</p><footer>Yours</footer>",
			"Content-Type: image/png; name=logo.png\nContent-ID: <l>\n\nx")),
		mailAttached("sacks.csv", core.TypeXLS, "Grain,Sacks\nRye,3\n"),
		mailAttached("broken.docx", core.TypeDOCX, "PK\x03\x04no"),
		"Content-Type: message/rfc822\n\nSubject: Order\n\nThree sacks, please.")
	for _, ends := range []string{"\n", "\r\n", "\r"} {
		p := parsetest.MustParse(t, "a.eml", "", []byte(strings.ReplaceAll(src, "\n", ends)))
		parsetest.WantOutline(
			t,
			p,
			mailTopText+"h2 News\np The rye is in.\np Yours\nh2 sacks.csv\ntable Grain: Rye; Sacks: 3\nh2 broken.docx\nh2 Attached mail\nh3 Order\np Three sacks, please.",
		)
		wantMailWarnings(t, p, "broken.docx")
		if p.Title != "Rye" || p.MediaType != core.TypeMail || p.Metadata["author"] != "mill@example.com" ||
			p.Metadata["created"] != "2024-03-05T08:30:00Z" {
			t.Errorf("%q %q %v", p.Title, p.MediaType, p.Metadata)
		}
	}
}

func TestFieldsOfMailsAreDecoded_K4(t *testing.T) {
	for field, want := range map[string]string{
		"=?utf-8?Q?M=C3?=\n =?UTF-8?b?vGhsZQ==?= am Bach": "Mühle am Bach",
		"=?iso-8859-2?q?M=B3yn_i?= woda":                  "Młyn i woda",
		"M\xB3yn":                                         "Młyn",
		"Mühle =? ja":                                     "Mühle =? ja",
		"=?iso-2022-jp?B?GyRCP2U8VhsoQg==?=":              "水車",
		"=?utf-8? Q?=3D=3Futf-8=3FQ=3FRye=3F=3D?=":        "Rye",
		"=?utf-7?Q?M+APw-hle?=":                           "Mühle",
	} {
		if p := parsetest.MustParse(
			t,
			"a.eml",
			"",
			[]byte("Subject: "+field+"\nContent-Type: text/plain; charset=iso-8859-2\n\nx"),
		); p.Title != want {
			t.Errorf("%q is %q, want %q", field, p.Title, want)
		}
	}
}

func TestMIMEIsReadAsMailProgramsWriteIt_K4(t *testing.T) {
	for src, want := range map[string]string{
		"The empty line is missing.":                                                                               "p The empty line is missing.",
		"Content-Transfer-Encoding: Quoted-Printable;\n\na = b=3D= \nc =zz":                                        "p a = b=c =zz",
		"Content-Transfer-Encoding: base64\n\nUnllIA==\naXMgaW4\n\n-- \nTo leave the list, write to us.":           "p Rye is in⏎-- ⏎To leave the list, write to us.",
		"Content-Transfer-Encoding: base64\n\nNot encoded at all, as it is.":                                       "p Not encoded at all, as it is.",
		"Content-Type: text/plain; format=flowed; delsp=yes\n\nWater \nmill\n\n> old  \n> words":                   "p Watermill\nquote > old words",
		"Content-Type: multipart/mixed;\nboundary=a=b\n\n--a=b\nNote: no header\n--a=b2\n--a=b\n\nno end":          "p Note: no header⏎--a=b2\np no end",
		"Content-Type: multipart/mixed; boundary=wrong\n\n--right\nContent-Type: text/html\n\n<p>found\n--right--": "p found",
		"\nSee below.\nbegin 644 a.txt\n#4GEE\n`\nend\n":                                                           "p See below.\nh2 a.txt\np Rye",
		"Content-Type: text/html\n\n" + strings.Repeat("<div>", 600) + "deep":                                      "p deep",
		mailParts("alternative", "\nAll of the news is here.",
			"Content-Type: text/html\n\n<img src=x>View"): "p All of the news is here.",
		mailParts("mixed",
			"Content-Type: text/plain; name*0*=utf-8''M%C3; name*1*=%BChle; name*2=.txt\n\nx"): "h2 Mühle.txt\np x",
	} {
		p := parsetest.MustParse(t, "a.eml", "", []byte(mailTop+src))
		parsetest.WantOutline(t, p, mailTopText+want)
		wantMailWarnings(t, p)
	}
}

func TestSignedMailsAreReadAndEncryptedOnesSaySo_K4(t *testing.T) {
	const pkcs7 = "\x06\x09\x2A\x86\x48\x86\xF7\x0D\x01\x07"
	for _, src := range []string{
		mailParts("signed", "\nPaid.", mailAttached("smime.p7s", "application/pkcs7-signature", "\x30\x80")),
		mailAttached("smime.p7m", "application/x-pkcs7-mime", "\x30\x80"+pkcs7+"\x02\xA0\x80\x30\x80"+pkcs7+"\x01\xA0\x80\x24\x80\x04\x03\nPa\x04\x81\x03id.\x00\x00"),
		"\nPaid.\n-----BEGIN PGP SIGNATURE-----\n\nAAAA\n-----END PGP SIGNATURE-----\n",
	} {
		p := parsetest.MustParse(t, "a.eml", "", []byte(mailTop+src))
		parsetest.WantOutline(t, p, mailTopText+"p Paid.")
		wantMailWarnings(t, p)
	}
	for _, src := range []string{
		mailParts("encrypted", "Content-Type: application/pgp-encrypted\n\nVersion: 1"),
		mailAttached("smime.p7m", "application/pkcs7-mime", "\x30\x80"+pkcs7+"\x03"),
		"\n-----BEGIN PGP MESSAGE-----\n\nAAAA\n-----END PGP MESSAGE-----\n",
	} {
		p := parsetest.MustParse(t, "a.eml", "", []byte(mailTop+src))
		parsetest.WantOutline(t, p, strings.TrimSpace(mailTopText))
		wantMailWarnings(t, p, "encrypted")
	}
}

func TestALargeAttachmentDoesNotFailTheMail_K4(t *testing.T) {
	src := mailTop + mailParts("mixed", "\nSee these.", mailAttached("long.txt", core.TypePlain, strings.Repeat("rye ",
		490)), mailAttached("short.txt", core.TypePlain, "oats"))
	for word, lim := range map[string]core.Limits{"long.txt": {TextBytes: 2000}, "only the first 900 bytes": {WholeBytes: 900}, "more than 100 bytes": {ArchiveTotalBytes: 100}} {
		in := core.FromBytes("a.eml", "", []byte(src))
		in.Limits = lim
		p, err := parsetest.Parser.Parse(t.Context(), in)
		if err != nil || !strings.Contains(p.Text, "See these.") ||
			!strings.Contains(strings.Join(p.Warnings, "\n"), word) {
			t.Errorf("%+v: %+v, %v", lim, p, err)
		}
	}
}

func TestLimitsHoldForMails_K4(t *testing.T) {
	nested, forwarded := "\nx", "Subject: s\n\nx"
	for i := range 50 {
		nested = mailParts(fmt.Sprint("level", i), nested)
		forwarded = "Subject: s\nContent-Type: message/rfc822\n\n" + forwarded
	}
	parsetest.WantReason(t, core.FromBytes("a.eml", "", []byte(mailTop+nested)), core.ReasonTooDeep)
	parsetest.WantReason(
		t,
		core.FromBytes("a.eml", "", []byte(mailTop+mailParts("mixed", make([]string, 11_000)...))),
		core.ReasonArchiveTooLarge,
	)
	wantMailWarnings(t, parsetest.MustParse(t, "a.eml", "", []byte(forwarded)), "deep")
}

func TestMailsAreDetectedByContent_K4(t *testing.T) {
	mail := mailTop + "\nIt is in.\n"
	for name, src := range map[string]string{
		"1709627400.M1P2.host:2,S": mail,
		"saved.txt":                mail,
		"":                         "From mill@example.com Tue Mar  5 09:30:00 2024\n" + mail,
		"12.emlx": fmt.Sprintf("%d   \n%s<?xml version=\"1.0\"?>\n<plist><dict/></plist>",
			len(mail), mail),
	} {
		parsetest.WantOutline(t, parsetest.MustParse(t, name, "", []byte(src)), mailTopText+"p It is in.")
	}
	for _, src := range []string{
		"From: the miller\nTo: all\nDate: Monday\nSubject: Rye\n\nIt is in.", "to: a@example.com\nfrom: b@example.com\nsubject: Rye\ndate: 2024-03-05\nretries: 3\n",
		"From here on, all is well.\nDate: unknown\n", "Content-Type: text/plain\n\nis a header.", "Package: mill\nVersion: 1\nMaintainer: <a@example.com>\n",
		"From: mill@example.com\nTo: all\nSubject: Rye\nProject: Bread\n\nA memo.", "From the archive, at 10:30:\nSubject: Rye\nTo: all\n", "1\n00:00:01,000 --> 00:00:02,000\nFrom: me\n",
	} {
		if LooksLikeMail([]byte(src)) {
			t.Errorf("%q is taken for a mail", src)
		}
	}
}

const sampleMbox = "From mill@example.com Tue Mar  5 09:30:00 2024\n" + mailTop + "\n>From the field.\n\nFrom here on: more.\n\n" +
	"From - Wed Mar  6 09:30:00 2024\nFrom: farm@example.com\n\nThanks.\n"

func TestAMailboxGivesEachMailASection_K4(t *testing.T) {
	p := parsetest.MustParse(t, "Inbox", "", []byte(sampleMbox))
	parsetest.WantOutline(
		t,
		p,
		mailTopText+"p From the field.\np From here on: more.\nh1 (no subject)\np From: farm@example.com\np Thanks.",
	)
	if p.MediaType != core.TypeMbox || p.Title != "" || p.Metadata["mails"] != "2" {
		t.Errorf("%q %q %v", p.MediaType, p.Title, p.Metadata)
	}
}

func sampleSavedPage() string {
	return "From: <Saved by Blink>\nSubject: Mill\nMIME-Version: 1.0\n" + mailParts(
		"related",
		"Content-Type: text/html\nContent-Transfer-Encoding: quoted-printable\n\n<meta charset=3Diso-8859-2><title>The mill</title><script/><nav><a href=3Da>Home</a></nav><p>M=B3=\nyn",
		"Content-Type: text/css\n\np{}",
		"Content-Type: image/png\n\nx",
		"Content-Type: text/html\n\n<p>In a frame",
	)
}

func TestASavedPageGivesItsTextAndItsFrames_K4(t *testing.T) {
	for _, name := range []string{"a.mhtml", "a.doc", ""} {
		p := parsetest.MustParse(t, name, "", []byte(sampleSavedPage()))
		parsetest.WantOutline(t, p, "p Młyn\np In a frame")
		wantMailWarnings(t, p)
		if p.MediaType != core.TypeMHTML || p.Title != "The mill" {
			t.Errorf("%q %q", p.MediaType, p.Title)
		}
	}
}

func FuzzMail(f *testing.F) {
	f.Add([]byte(sampleMbox))
	f.Add([]byte(sampleSavedPage()))
	f.Add([]byte("Subject: =?utf-7?q?+AP?=\n" + mailParts("alternative",
		"Content-Type: text/plain; format=flowed\n\n> a \nbegin 644 a\n#4GEE\nend",
		mailAttached("a.p7m", "application/pkcs7-mime", "\x30"))))
	f.Add(sampleTNEF())
	f.Fuzz(func(t *testing.T, data []byte) { parsetest.WantResultOrClearError(t, "a.eml", data) })
}
