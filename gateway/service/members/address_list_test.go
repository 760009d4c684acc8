package members

import (
	"strings"
	"testing"
)

func TestAListIsReadAsPeoplePasteIt_M6(t *testing.T) {
	for text, want := range map[string]string{
		"a@x.org, b@x.org;c@x.org\r\nd@x.org e@x.org\n\n":     "a@x.org b@x.org c@x.org d@x.org e@x.org | ",
		"Ada Lovelace <a@x.org>, A@X.org; <a@x.org>":          "a@x.org | ",
		`"Lovelace; Ada" <a@x.org>, Hopper, Grace <g@x.org>;`: "a@x.org g@x.org | ",
		"Name\tMail\nAda L.\ta@x.org\tFinance":                "a@x.org | Name\tMail",
		`"a@x.org","o'hara@x.org"`:                            "a@x.org o'hara@x.org | ",
		"\ufeffmailto:a@x.org\u00a0(Ada), and b+hr@x.org.":    "a@x.org b+hr@x.org | ",
		"a@x,org\nb@x .org\nmary ann@x.org":                   " | a@x org b@x mary ann@x.org",
		"To:a@x.org; SMTP:b@x.org; [c@x.org](mailto:c@x.org)": "a@x.org b@x.org c@x.org | ",
		"a@x.org <mailto:a@x.org>":                            "a@x.org | ",
		"a@x.org, bob.x.org, Cy <c@x.org>":                    "a@x.org c@x.org | bob.x.org",
		`"boss@x.org" <a@x.org>, ceo@x.org <b@x.org>`:         "a@x.org b@x.org | ceo@x.org",
		"\u212aim@x.org, kim@x.org":                           "\u212aim@x.org kim@x.org | ", // the Kelvin sign
	} {
		list := parseAddressList(text)
		if got := strings.Join(list.addresses, " ") + " | " + strings.Join(list.ignored, " "); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

func FuzzParseAddressList(f *testing.F) {
	f.Add(`"Lovelace, Ada" <a@x.org>; b@x.org`)
	f.Fuzz(func(t *testing.T, text string) {
		for _, address := range parseAddressList(text).addresses {
			if !strings.Contains(address, "@") || strings.ContainsAny(address, ",;\n") {
				t.Errorf("%q has the address %q", text, address)
			}
		}
	})
}

func TestAClientIsDescribedInOurOwnWords_M8(t *testing.T) {
	for header, want := range map[string]string{
		"Mozilla/5.0 (Windows NT 10.0) AppleWebKit/537.36 Chrome/130.0 Safari/537.36 Edg/130.0": "Edge on Windows",
		"Mozilla/5.0 (Linux; Android 14) AppleWebKit/537.36 Chrome/130.0 Mobile Safari/537.36":  "Chrome on Android",
		"curl/8.5.0":                            "curl",
		"Your IT department: keep this session": "",
	} {
		if got := describeClient(header); got != want {
			t.Errorf("%q: %q, want %q", header, got, want)
		}
	}
}
