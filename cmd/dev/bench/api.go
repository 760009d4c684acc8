package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/ctxtime"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// connections is the number of concurrent requests of a load.
const connections = 16

// transport keeps a connection open for each concurrent request.
var transport = &http.Transport{MaxIdleConnsPerHost: 512, DisableCompression: true}

var (
	errRejected  = errors.New("refused")     // a retry would fail too
	errTransient = errors.New("retry later") // the server asks for a retry
)

// api calls one server as one subject, for one knowledge base. It is a value, so callers can modify a copy.
type api struct {
	address, tenant, kb string
	header              http.Header
	json                bool          // send JSON instead of protobuf
	idempotent          bool          // uploads have an idempotency key
	retryFor            time.Duration // how long transient errors are retried

	access   func(document int) *granaryv1.AccessRule // access rule of each upload; nil for none
	metadata func(document int) map[string]string     // metadata of each upload; nil for none
}

// at returns the same caller for another server.
func (a api) at(s *server) api {
	a.address = s.address
	return a
}

// in returns the same caller for another knowledge base.
func (a api) in(kb string) api {
	a.kb = kb
	return a
}

// with returns the same caller with one more header.
func (a api) with(name, value string) api {
	a.header = a.header.Clone()
	a.header.Set(name, value)
	return a
}

func (a api) request(ctx context.Context, method string, req proto.Message) (*http.Request, error) {
	marshal, contentType := proto.Marshal, "application/proto"
	if a.json {
		marshal, contentType = protojson.Marshal, "application/json"
	}
	body, err := marshal(req)
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequestWithContext(
		ctx,
		http.MethodPost,
		"http://"+a.address+"/granary.v1."+method,
		bytes.NewReader(body),
	)
	if err != nil {
		return nil, err
	}
	r.Header, r.GetBody = a.with("Content-Type", contentType).header, nil // disable the transport's hidden retries
	if end, ok := ctx.Deadline(); ok {
		r.Header.Set("Connect-Timeout-Ms", strconv.FormatInt(max(1, time.Until(end).Milliseconds()), 10))
	}
	return r, nil
}

// readResponse copies the body of a successful response, and turns any other into an error.
func readResponse(res *http.Response, to io.Writer) error {
	defer func() { _ = res.Body.Close() }()
	cause := errRejected
	switch res.StatusCode {
	case http.StatusOK:
		_, err := io.Copy(to, res.Body)
		return err
	case http.StatusRequestTimeout,
		http.StatusTooManyRequests,
		http.StatusServiceUnavailable,
		http.StatusGatewayTimeout:
		cause = errTransient
	}
	body, _ := io.ReadAll(res.Body)
	return fmt.Errorf("%w: %s: %s", cause, res.Status, body)
}

// call makes an RPC, and decodes the response unless res is nil.
func (a api) call(ctx context.Context, method string, req, res proto.Message) error {
	for start := time.Now(); ; {
		r, err := a.request(ctx, method, req)
		if err != nil {
			return err
		}
		response, err := transport.RoundTrip(r) //nolint:bodyclose // readResponse closes it
		if err != nil {
			return err
		}
		var body bytes.Buffer
		switch err := readResponse(response, &body); {
		case errors.Is(err, errTransient) && time.Since(start) < a.retryFor && ctxtime.Sleep(ctx, pollEvery) == nil:
		case err != nil:
			return fmt.Errorf("%s: %w", method, err)
		case res == nil:
			return nil
		case a.json:
			return protojson.Unmarshal(body.Bytes(), res)
		default:
			return proto.Unmarshal(body.Bytes(), res)
		}
	}
}

func (a api) create(ctx context.Context) error { return a.createWith(ctx, nil) }

func (a api) createWith(ctx context.Context, config *granaryv1.Config) error {
	req := &granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: a.kb, Config: config}
	return a.with("Idempotency-Key", "create-"+a.kb).call(ctx, "KnowledgeBaseService/CreateKnowledgeBase", req, nil)
}

func (a api) state(ctx context.Context) (*granaryv1.KnowledgeBase, error) {
	var out granaryv1.GetKnowledgeBaseResponse
	err := a.call(ctx, "KnowledgeBaseService/GetKnowledgeBase", &granaryv1.GetKnowledgeBaseRequest{Name: a.kb}, &out)
	return out.GetKnowledgeBase(), err
}

// search fails if the result is empty, or comes from a fallback.
func (a api) search(ctx context.Context, r *granaryv1.SearchRequest) (*granaryv1.SearchResponse, error) {
	out := new(granaryv1.SearchResponse)
	r.KnowledgeBase = a.kb
	err := a.call(ctx, "SearchService/Search", r, out)
	if err == nil && (len(out.GetHits()) == 0 || out.GetFallbackUsed() != "") {
		err = fmt.Errorf("%d hits for %q: %s", len(out.GetHits()), r.GetQuery(), out.GetMessage())
	}
	return out, err
}

// find searches with the default settings.
func (a api) find(ctx context.Context, query string) error {
	_, err := a.search(ctx, &granaryv1.SearchRequest{Query: query})
	return err
}

func textsOf(res *granaryv1.SearchResponse, err error) (texts []string, _ error) {
	for _, hit := range res.GetHits() {
		texts = append(texts, hit.GetText())
	}
	return texts, err
}

func (a api) add(ctx context.Context, spec *granaryv1.DocumentSpec, text string) error {
	if spec.KnowledgeBase = a.kb; a.idempotent {
		a = a.with("Idempotency-Key", a.kb+"-"+spec.GetDocumentId())
	}
	return a.call(
		ctx,
		"DocumentService/CreateDocument",
		&granaryv1.CreateDocumentRequest{Spec: spec, Source: &granaryv1.CreateDocumentRequest_Text{Text: text}},
		nil,
	)
}

// addMarkdown adds document number n.
func (a api) addMarkdown(ctx context.Context, n int, text string) error {
	spec := &granaryv1.DocumentSpec{DocumentId: fmt.Sprint("d", n), MediaType: "text/markdown"}
	if a.access != nil {
		spec.Access = a.access(n)
	}
	if a.metadata != nil {
		spec.Metadata = a.metadata(n)
	}
	return a.add(ctx, spec, text)
}

func (a api) documentName(n int) string {
	return fmt.Sprintf("knowledgeBases/%s/documents/d%d", a.kb, n)
}

func (a api) remove(ctx context.Context, n int) error {
	return a.call(ctx, "DocumentService/DeleteDocument", &granaryv1.DeleteDocumentRequest{Name: a.documentName(n)}, nil)
}

// addAll creates the knowledge base, and returns when n documents are READY. It uploads in rounds,
// at most two rounds ahead of the processing.
func (a api) addAll(ctx context.Context, n, round int, text func(i int) string) error {
	err := a.create(ctx)
	for from, lastReport := 0, time.Now(); err == nil && from < n; from += round {
		err = inParallel(connections, min(round, n-from), func(i int) error {
			return a.addMarkdown(ctx, from+i, text(from+i))
		})
		err = errors.Join(err, a.awaitReady(ctx, from-round))
		if time.Since(lastReport) > 15*time.Second {
			note("%d of %d documents", from, n)
			lastReport = time.Now()
		}
	}
	if err != nil {
		return err
	}
	return a.awaitReady(ctx, n)
}

// awaitReady waits until that many documents are READY.
func (a api) awaitReady(ctx context.Context, documents int) error {
	return poll(ctx, pollEvery, func() (bool, error) {
		k, err := a.state(ctx)
		if n := k.GetDocumentCounts()["FAILED"]; n > 0 {
			err = fmt.Errorf("%d documents failed", n)
		}
		return readyDocuments(k) >= documents, err
	})
}

// readyDocuments includes those without text, which most real folders have.
func readyDocuments(k *granaryv1.KnowledgeBase) int {
	return int(k.GetDocumentCounts()["READY"] + k.GetDocumentCounts()["READY_EMPTY"])
}
