package node_test

import (
	"archive/zip"
	"bytes"
	"io"
	"strings"
	"testing"

	"granary.dev/granary/cmd/testkit/nodetest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// zipped returns a ZIP archive of name and content pairs.
func zipped(files ...string) []byte {
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for i := 0; i < len(files); i += 2 {
		f, _ := w.Create(files[i])
		io.WriteString(f, files[i+1])
	}
	w.Close()
	return b.Bytes()
}

func TestK4_ArchiveMembersBecomeDocumentsAndAreDeletedWithIt(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	s.CreateKB(t, "notes")
	members := func() map[string]*granaryv1.Document {
		list, err := s.Documents.ListDocuments(t.Context(), &granaryv1.ListDocumentsRequest{
			Parent:       "notes",
			OriginPrefix: "granary-archive://export/",
		})
		if err != nil {
			t.Fatal(err)
		}
		out := map[string]*granaryv1.Document{}
		for _, d := range list.GetDocuments() {
			if d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_DELETING {
				out[d.GetDisplayName()] = s.Settle(t, d.GetName())
			}
		}
		return out
	}
	put := func(data []byte) *granaryv1.Document {
		r, err := s.Documents.CreateDocument(t.Context(), &granaryv1.CreateDocumentRequest{
			Spec:   &granaryv1.DocumentSpec{KnowledgeBase: "notes", DocumentId: "export"},
			Source: &granaryv1.CreateDocumentRequest_Data{Data: data},
		})
		if err != nil {
			t.Fatal(err)
		}
		return s.Settle(t, r.GetDocument().GetName())
	}
	const page = "<h2>Stock</h2><table><tr><th>Item<th>Price<tr><td>Lamp<td>3</table>"
	archive := put(zipped("stock.html", page, "old.txt", "Gone soon.",
		"logo.png", "x", "part.zip", string(zipped("plan.md", "---\nteam: mill\n---\nOil the wheel."))))
	got := members()
	if archive.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_READY_EMPTY || len(got) != 3 ||
		!strings.Contains(strings.Join(archive.GetWarnings(), ""), "logo.png") {
		t.Fatalf("the archive is %v, with members %v", archive, got)
	}
	found, err := s.Search.Search(t.Context(), &granaryv1.SearchRequest{
		KnowledgeBase: "notes",
		Query:         "wheel",
		Filter:        `metadata."front_matter.team" = "mill"`,
	})
	if err != nil || len(found.GetHits()) != 1 || found.GetHits()[0].GetDisplayName() != "part.zip/plan.md" {
		t.Errorf("the search found %v, %v", found, err)
	}
	text, err := s.Documents.GetDocumentText(t.Context(), &granaryv1.GetDocumentTextRequest{
		Name:   got["stock.html"].GetName(),
		Format: granaryv1.TextFormat_TEXT_FORMAT_MARKDOWN,
	})
	if want := "## Stock\n\n| Item | Price |\n| --- | --- |\n| Lamp | 3 |"; err != nil || text.GetText() != want {
		t.Errorf("the Markdown is %q, %v", text.GetText(), err)
	}

	put(zipped("stock.html", page, "part.zip", string(zipped("plan.md", "Dress the stones."))))
	got = members()
	if len(got) != 2 || got["stock.html"].GetVersion() != 1 || got["part.zip/plan.md"].GetVersion() != 2 ||
		got["stock.html"].GetArchive() != archive.GetName() {
		t.Errorf("after a new version the members are %v", got)
	}
	if _, err := s.Documents.DeleteDocument(
		t.Context(),
		&granaryv1.DeleteDocumentRequest{Name: archive.GetName()},
	); err != nil ||
		len(members()) > 0 {
		t.Errorf("after the deletion the members are %v, %v", members(), err)
	}
}

func TestK8_APageOfAnArchiveIsDownloadedWithoutItsPictures(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	s.CreateKB(t, "notes")

	const page = "# Mill\n\n![The wheel](wheel.png)\n"
	created, err := s.Documents.CreateDocument(t.Context(), &granaryv1.CreateDocumentRequest{
		Spec:   &granaryv1.DocumentSpec{KnowledgeBase: "notes", DocumentId: "export"},
		Source: &granaryv1.CreateDocumentRequest_Data{Data: zipped("mill.md", page, "wheel.png", "pixels")},
	})
	if err != nil {
		t.Fatal(err)
	}
	s.Settle(t, created.GetDocument().GetName())

	list, err := s.Documents.ListDocuments(t.Context(), &granaryv1.ListDocumentsRequest{
		Parent:       "notes",
		OriginPrefix: "granary-archive://export/",
	})
	if err != nil || len(list.GetDocuments()) != 1 {
		t.Fatalf("%v, %v", list, err)
	}
	member := s.Settle(t, list.GetDocuments()[0].GetName())
	if member.GetSizeBytes() <= int64(len(page)) {
		t.Fatalf("no picture is stored with the page: %v", member)
	}

	stream, err := s.Documents.DownloadDocument(t.Context(), &granaryv1.DownloadDocumentRequest{Name: member.GetName()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = stream.Close() }()

	got, err := stream.Receive()
	if err != nil || string(got.GetData()) != page || got.GetSizeBytes() != int64(len(page)) {
		t.Errorf("the download is %v, %v", got, err)
	}
}
