package compare

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"granary.dev/granary/cmd/dev/internal/devserver"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// ingestionSteps is how many parts a collection is added in, so that the servers alternate.
	ingestionSteps = 4
	// topHits are those that a user sees without paging.
	topHits = 10
)

func (c *comparison) compareCollection(ctx context.Context, kb string, in Collection) error {
	for part := range slices.Chunk(in.Documents, len(in.Documents)/ingestionSteps+1) {
		onBoth(c, pathIngestion, in.Name, func(server *devserver.Client) (any, error) {
			return nil, errors.Join(server.Add(ctx, io.Discard, kb, part), awaitIdle(ctx, server))
		})
	}

	for _, d := range in.Documents {
		subject := in.Name + "/" + d.Name
		older, newer, ok := onBoth(c, pathReading, subject, func(server *devserver.Client) (string, error) {
			return readText(ctx, server, "knowledgeBases/"+kb+"/documents/"+d.ID)
		})
		if ok {
			c.report.compareWords(subject, older, newer)
			c.report.compareLines(subject, older, newer)
			if err := c.report.compareStructure(subject, d, older, newer); err != nil {
				c.report.add(notCompared, subject, "its rows and pairs were not checked: %v", err)
			}
		}
		if ok && isTable(d.Name) {
			c.compareTablesOf(ctx, subject, kb, fmt.Sprintf("document = %q", d.ID))
		}
	}

	for _, q := range in.Questions {
		c.compareAnswers(ctx, in.Name, kb, q)
	}
	return ctx.Err()
}

// readText returns the whole text of a document, or why it has failed.
func readText(ctx context.Context, server *devserver.Client, name string) (string, error) {
	got, err := server.Documents.GetDocument(ctx, &granaryv1.GetDocumentRequest{Name: name})
	if failure := got.GetDocument().GetError(); failure != nil {
		err = errors.New(failure.GetMessage())
	}
	if err != nil || got.GetDocument().GetChunkCount() == 0 {
		return "", err
	}

	var text strings.Builder
	request := &granaryv1.GetDocumentTextRequest{Name: name, MaxBytes: 1 << 20}
	for {
		part, err := server.Documents.GetDocumentText(ctx, request)
		text.WriteString(part.GetText())
		if request.Offset = part.GetNextOffset(); err != nil || request.Offset == 0 {
			return text.String(), err
		}
	}
}

// compareAnswers reports a question whose evidence has left the top hits. Other changes of a ranking are no loss.
func (c *comparison) compareAnswers(ctx context.Context, collection, kb string, q Question) {
	subject := fmt.Sprintf("%s, %q", collection, q.Text)
	older, newer, ok := onBoth(c, pathSearch, subject, func(server *devserver.Client) (bool, error) {
		res, err := server.Search.Search(ctx, &granaryv1.SearchRequest{
			KnowledgeBase: kb,
			Query:         q.Text,
			Retrieval:     &granaryv1.RetrievalConfig{TopN: new(int32(topHits))},
		})
		return q.IsAnswered(res.GetHits()), err
	})
	if !ok {
		return
	}

	c.report.compared[lostHits]++
	if older && !newer {
		c.report.add(lostHits, subject, "its evidence is no longer among the first %d hits", topHits)
	}
}
