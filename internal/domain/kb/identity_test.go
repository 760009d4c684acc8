package kb_test

import (
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

// identityCase adds a document after others, and names the document that it must resolve to.
type identityCase struct {
	name  string
	there []kb.AddRequest
	then  kb.AddRequest
	want  string // the outcome and its document, such as "next version of a"
}

func from(origin, id, name string, s kb.Source) kb.AddRequest {
	return kb.AddRequest{Origin: origin, ID: id, Name: name, Source: s}
}

func bytesOf(content string) kb.Source { return kb.Source{Blob: "b", Size: 1, SHA256: content} }

const pageURL = "https://example.com/page"

var identityCases = []identityCase{
	{
		"an edited file is the next version of its document",
		[]kb.AddRequest{
			from("file:///a/x", "x", "x", bytesOf("1")),
		},
		from("file:///a/x", "x", "x", bytesOf("2")),
		givesVersion + " of x",
	},
	{
		"the same file again is there",
		[]kb.AddRequest{
			from("file:///a/x", "x", "x", bytesOf("1")),
		},
		from("file:///a/x", "x", "x", bytesOf("1")),
		givesExisting + " of x",
	},
	{
		"its id may be another one",
		[]kb.AddRequest{
			from("file:///a/x", "x", "x", bytesOf("1")),
		},
		from("file:///a/x", "y", "x", bytesOf("2")),
		givesVersion + " of x",
	},
	{
		"a file of the same name in another folder is another document",
		[]kb.AddRequest{
			from("file:///a/x", "x", "x", bytesOf("1")),
		},
		from("file:///b/x", "x", "x", bytesOf("2")),
		givesNew + " of x-9c2c6a69",
	},
	{
		"also with equal bytes",
		[]kb.AddRequest{
			from("file:///a/x", "x", "x", bytesOf("1")),
		},
		from("file:///b/x", "x", "x", bytesOf("1")),
		givesNew + " of x-9c2c6a69",
	},
	{"and it is found again",
		[]kb.AddRequest{from("file:///a/x", "x", "x", bytesOf("1")), from("file:///b/x", "x", "x", bytesOf("1"))},
		from("file:///b/x", "x", "x", bytesOf("2")), givesVersion + " of x-9c2c6a69"},
	{
		"a document without an origin gets that of its id",
		[]kb.AddRequest{
			from("", "x", "x", bytesOf("1")),
		},
		from("file:///a/x", "x", "x", bytesOf("1")),
		givesExisting + " of x",
	},
	{
		"also when its bytes are others",
		[]kb.AddRequest{
			from("", "x", "x", bytesOf("1")),
		},
		from("file:///a/x", "x", "x", bytesOf("2")),
		givesVersion + " of x",
	},
	{
		"equal bytes without an origin are not looked for when there is one",
		[]kb.AddRequest{
			from("", "x", "x", bytesOf("1")),
		},
		from("file:///a/x", "y", "x", bytesOf("1")),
		givesNew + " of y",
	},
	{
		"an id alone names its document, wherever that comes from",
		[]kb.AddRequest{
			from("file:///a/x", "x", "x", bytesOf("1")),
		},
		from("", "x", "", bytesOf("2")),
		givesVersion + " of x",
	},
	{"another id is another document",
		[]kb.AddRequest{from("", "x", "x", bytesOf("1"))}, from("", "y", "x", bytesOf("1")), givesNew + " of y"},
	{"without either, bytes and name are what they have",
		[]kb.AddRequest{from("", "x", "x", bytesOf("1"))}, from("", "", "x", bytesOf("1")), givesExisting + " of x"},
	{"equal bytes with another name are another document",
		[]kb.AddRequest{from("", "x", "x", bytesOf("1"))}, from("", "", "y", bytesOf("1")), givesNew + " of new"},
	{"an equal name with other bytes too",
		[]kb.AddRequest{from("", "x", "x", bytesOf("1"))}, from("", "", "x", bytesOf("2")), givesNew + " of new"},
	{
		"a URL is its own origin",
		[]kb.AddRequest{
			from("", "x", "", kb.Source{URL: pageURL}),
		},
		from(pageURL, "y", "", bytesOf("1")),
		givesVersion + " of x",
	},
	{
		"also when the id is another one",
		[]kb.AddRequest{
			from("", "x", "", kb.Source{URL: pageURL}),
		},
		from("", "y", "", kb.Source{URL: pageURL}),
		givesExisting + " of x",
	},
	{
		"an id that is there takes another URL",
		[]kb.AddRequest{
			from("", "x", "", kb.Source{URL: pageURL}),
		},
		from("", "x", "", kb.Source{URL: pageURL + "/2"}),
		givesVersion + " of x",
	},
}

func TestADocumentIsItsSource_K1(t *testing.T) {
	for _, c := range identityCases {
		t.Run(c.name, func(t *testing.T) {
			env := active(t)
			for _, r := range c.there {
				env.add(r)
			}
			before := env.k.Documents.Len()
			c.then.NewID, c.then.Limits = "new", unlimited
			a, err := env.k.Add(c.then)
			if err != nil {
				t.Fatal(err)
			}
			env.apply(a.Events...)
			got := givesExisting
			switch {
			case env.k.Documents.Len() > before:
				got = givesNew
			case !a.Exists:
				got = givesVersion
			}
			if got += " of " + a.ID; got != c.want {
				t.Errorf("%s, wanted %s", got, c.want)
			}
			if origin := env.k.Document(a.ID).Origin; c.then.Origin != "" && origin != c.then.Origin {
				t.Errorf("it comes from %q", origin)
			}
		})
	}
}

func TestAPageFollowsTheURLThatItsIDIsGiven_K1(t *testing.T) {
	env := active(t)
	env.add(from("", "x", "", kb.Source{URL: pageURL}))
	env.add(from("", "x", "", kb.Source{URL: pageURL + "/2"}))
	if d := env.k.Document("x"); d.Origin != pageURL+"/2" {
		t.Errorf("it comes from %q", d.Origin)
	}
	env.add(from("", "y", "", kb.Source{URL: pageURL}))
	env.add(from("", "y", "", kb.Source{URL: pageURL + "/2"})) // x has that one
	if x, y := env.k.Document("x"), env.k.Document("y"); x.Origin != pageURL+"/2" || y.Origin != pageURL {
		t.Errorf("they come from %q and %q", x.Origin, y.Origin)
	}
}

func TestALongIDIsCutWhereItIsTaken_K1(t *testing.T) {
	env := active(t)
	long := strings.Repeat("a", 118) + strings.Repeat(".", 9) + "b"
	env.add(from("file:///1", long, "", bytesOf("1")))
	d := env.add(from("file:///2", long, "", bytesOf("1")))
	if !kb.ValidDocumentID(d.ID) || d.ID == long {
		t.Errorf("the second one is called %q", d.ID)
	}
	if again := env.add(from("file:///2", long, "", bytesOf("2"))); again.ID != d.ID {
		t.Errorf("%q became %q", d.ID, again.ID)
	}
}

func TestWhatIsDeletedIsWaitedForUnderItsIDOnly_K1(t *testing.T) {
	env := active(t)
	env.add(from("file:///a/x", "x", "", bytesOf("1")))
	env.do(env.k.DeleteDocument("x"))
	if got := outcome(t, env, from("file:///a/x", "x", "", bytesOf("1"))); got != givesWait {
		t.Errorf("from the same origin: %s", got)
	}
	if got := outcome(t, env, from("file:///b/x", "x", "", bytesOf("1"))); got != givesNew {
		t.Errorf("from another origin: %s", got)
	}
}

func TestSameContentWithNewMetadataSkipsProcessing_K1(t *testing.T) {
	env := active(t)
	end := epoch.Add(100 * time.Hour)
	env.add(
		kb.AddRequest{Origin: "file:///x", Name: "x", Metadata: map[string]string{"team": "a"}, Source: bytesOf("1")},
	)
	for _, c := range []struct {
		what    string
		add     kb.AddRequest
		events  int
		updated bool
	}{
		{"nothing", kb.AddRequest{}, 0, false},
		{"the same name", kb.AddRequest{Name: "x"}, 0, false},
		{"another name", kb.AddRequest{Name: "y"}, 1, true},
		{"the same metadata", kb.AddRequest{Metadata: map[string]string{"team": "a"}}, 0, false},
		{"other metadata", kb.AddRequest{Metadata: map[string]string{"team": "b"}}, 1, true},
		{"another type", kb.AddRequest{Metadata: map[string]string{"team": "7"}, Types: kb.ValueTypes{"team": kb.ValueNumber}}, 1, true},
		{"an end", kb.AddRequest{ExpireAt: end}, 1, true},
		{"the same end", kb.AddRequest{ExpireAt: end}, 0, false},
	} {
		c.add.Origin, c.add.Source, c.add.Limits, c.add.Now = "file:///x", bytesOf("1"), unlimited, env.now
		a, err := env.k.Add(c.add)
		if err != nil || !a.Exists || a.Updated != c.updated || len(a.Events) != c.events {
			t.Errorf("%s: %+v %v", c.what, a, err)
		}
		env.apply(a.Events...)
	}
	var d *kb.Document
	for d = range env.k.Documents.All {
	}
	if d.Name != "y" || d.Metadata["team"] != "7" || d.Types["team"] != kb.ValueNumber || !d.ExpireAt.Equal(end) ||
		d.Version != 1 ||
		env.k.Documents.Len() != 1 {
		t.Errorf("it became %s", image(t, d))
	}
	// New content without metadata keeps the existing metadata, but not the document's own expiry.
	d = env.add(from("file:///x", "", "", bytesOf("2")))
	if d.Metadata["team"] != "7" || d.Types["team"] != kb.ValueNumber || !d.ExpireAt.IsZero() {
		t.Errorf("the next version is %s", image(t, d))
	}
}

func TestFirstReleaseDocumentsKeepTheirIdentity_K1(t *testing.T) {
	env := active(t)
	env.apply(&kb.DocumentAdded{ID: "README.md-16af9751", Version: 1, Name: "README.md", Source: bytesOf("1")},
		&kb.DocumentAdded{ID: "page", Version: 1, Source: kb.Source{URL: pageURL}})
	data := `{"format":1,"phase":1,"documents":[{"id":"page","version":1,"state":1,"created_seq":1,"source":{"url":"` + pageURL + `"}}]}`
	old, err := kb.Restore("docs", []byte(data))
	if err != nil {
		t.Fatal(err)
	}
	for name, k := range map[string]*kb.KB{"journal": env.k, "snapshot": old} {
		if d := k.Document("page"); d.Origin != pageURL {
			t.Errorf("%s: the page comes from %q", name, d.Origin)
		}
	}
	if got := outcome(
		t,
		env,
		from("file:///a/README.md", "README.md-16af9751", "README.md", bytesOf("1")),
	); got != givesExisting ||
		env.k.Documents.Len() != 2 {
		t.Errorf("the same folder again: %s, %d documents", got, env.k.Documents.Len())
	}
	if got := outcome(
		t,
		env,
		from("", "", "", kb.Source{URL: pageURL}),
	); got != givesExisting ||
		env.k.Documents.Len() != 2 {
		t.Errorf("the same page again: %s, %d documents", got, env.k.Documents.Len())
	}
}
