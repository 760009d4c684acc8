package client

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"path"
	"strconv"
	"strings"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// KB is a handle to a knowledge base.
type KB struct {
	client *Client
	ID     string
}

// Search returns the passages that best match a query, best first. The edit functions can set a filter,
// the search mode and other options.
func (k *KB) Search(
	ctx context.Context,
	query string,
	edit ...func(*granaryv1.SearchRequest),
) (*granaryv1.SearchResponse, error) {
	request := &granaryv1.SearchRequest{KnowledgeBase: k.ID, Query: query}
	for _, change := range edit {
		change(request)
	}
	return Call(ctx, k.client.search.Search, request)
}

// Documents iterates over all documents in order of creation. It stops at the first error.
func (k *KB) Documents(ctx context.Context) iter.Seq2[*granaryv1.Document, error] {
	return k.list(ctx, &granaryv1.ListDocumentsRequest{Parent: k.ID, PageSize: 200})
}

func (k *KB) list(ctx context.Context, request *granaryv1.ListDocumentsRequest) iter.Seq2[*granaryv1.Document, error] {
	return func(yield func(*granaryv1.Document, error) bool) {
		for {
			page, err := Call(ctx, k.client.docs.ListDocuments, request)
			if err != nil {
				yield(nil, err)
				return
			}
			for _, d := range page.GetDocuments() {
				if !yield(d, nil) {
					return
				}
			}
			if request.PageToken = page.GetNextPageToken(); request.PageToken == "" {
				return
			}
		}
	}
}

// Document returns a document by its id or resource name.
func (k *KB) Document(ctx context.Context, id string) (*granaryv1.Document, error) {
	answer, err := Call(ctx, k.client.docs.GetDocument, &granaryv1.GetDocumentRequest{Name: k.name(id)})
	return answer.GetDocument(), err
}

// Markdown returns the extracted text of a document as Markdown, with headings, lists and tables.
func (k *KB) Markdown(ctx context.Context, id string) (string, error) {
	request := &granaryv1.GetDocumentTextRequest{
		Name:     k.name(id),
		MaxBytes: 1 << 20,
		Format:   granaryv1.TextFormat_TEXT_FORMAT_MARKDOWN,
	}
	var text strings.Builder
	for {
		part, err := Call(ctx, k.client.docs.GetDocumentText, request)
		switch {
		case err != nil:
			return "", err
		case part.GetFormat() != request.GetFormat():
			return "", errors.New("the server does not support Markdown; upgrade it")
		case request.GetOffset() > 0 && part.GetVersion() != request.GetVersion():
			return "", errors.New("the document changed while it was being read; try again")
		}
		text.WriteString(part.GetText())
		if request.Offset, request.Version = part.GetNextOffset(), part.GetVersion(); request.GetOffset() == 0 {
			return text.String(), nil
		}
	}
}

// Members iterates over the documents that were extracted from a ZIP or tar archive.
func (k *KB) Members(ctx context.Context, archive string) iter.Seq2[*granaryv1.Document, error] {
	return k.list(ctx, &granaryv1.ListDocumentsRequest{
		Parent:       k.ID,
		PageSize:     listMost,
		OriginPrefix: "granary-archive://" + path.Base(archive) + "/",
	})
}

func (k *KB) name(id string) string {
	if strings.HasPrefix(id, "knowledgeBases/") {
		return id
	}
	return "knowledgeBases/" + k.ID + "/documents/" + id
}

// Citation formats the source of a hit, such as "keys.md › Signing keys, page 3" or "call.mp3, at 2:05".
func Citation(hit *granaryv1.Hit) string {
	place := strings.Join(append([]string{hit.GetDisplayName()}, hit.GetHeadings()...), " › ")
	if hit.GetPage() > 0 {
		place += ", page " + strconv.Itoa(int(hit.GetPage()))
	}
	if t := hit.GetTime(); t != nil {
		place += ", at " + clock(int(t.GetStartSeconds()))
	}
	return place
}

// clock formats a time in a recording as players do.
func clock(seconds int) string {
	if seconds < 3600 {
		return fmt.Sprintf("%d:%02d", seconds/60, seconds%60)
	}
	return fmt.Sprintf("%d:%02d:%02d", seconds/3600, seconds/60%60, seconds%60)
}
