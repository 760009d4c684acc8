package fetch

import (
	"io"
	"net/http"
	"net/netip"
	"strings"
	"testing"
)

func TestMetaRefreshIsFollowedLikeARedirect_K2(t *testing.T) {
	meta := func(content string) string { return `<meta http-equiv="refresh" content="` + content + `">` }
	for head, want := range map[string]string{
		meta("0; url=next"):   "target",
		meta("5,URL='/next'"): "target",
		meta("0.5; next#top"): "target",
		meta("5"):             "stub",
		meta("0; url=#top"):   "stub",
		meta("900; url=next"): "stub",
		"<noscript>" + meta("0; url=next") + "</noscript>": "stub",
		meta("0; url=loop/"):             ReasonTooManyRedirects,
		meta("0; url=http://127.0.0.2/"): ReasonAddress,
	} {
		base, port := serve(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("ETag", `"1"`)
			if r.URL.Path == "/next" {
				_, _ = io.WriteString(w, "target")
				return
			}
			_, _ = io.WriteString(w, "<html>"+head+"stub")
		})
		c := Config{AllowedNetworks: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}, Ports: []uint16{port, 80}}
		var body strings.Builder
		got, err := guarded(t, c).Fetch(t.Context(), base+"/", &body)
		switch {
		case err != nil:
			wantReason(t, err, want)
		case want == "target" && (body.String() != want || got.ETag != "" || got.Size != 6),
			!strings.HasSuffix(body.String(), want):
			t.Errorf("%s: got %q, %+v; want %s", head, body.String(), got, want)
		}
	}
}
