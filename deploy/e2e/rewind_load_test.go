//go:build unix

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	rewindPatience = 2 * time.Minute
	rewindPace     = 400 * time.Millisecond // between two documents of a writer
)

// rewindLoad writes documents, and remembers when each was acknowledged. Its first two tenants
// write all the time.
type rewindLoad struct {
	t       *testing.T
	clients []*client // by tenant
	ids     atomic.Int64

	mu      sync.Mutex
	writes  []ackedWrite
	windows [][2]time.Time // in which the standby received nothing
}

type ackedWrite struct {
	tenant      *client
	id          string
	sent, acked time.Time
}

func newRewindLoad(t *testing.T, c *cluster, tenants int) *rewindLoad {
	l := &rewindLoad{t: t}
	for _, one := range c.tenants(t, tenants) {
		client := c.client(one, nil, new(leaks))
		t.Cleanup(client.close)
		l.clients = append(l.clients, client)
	}
	l.createKB(l.clients[0])
	l.createKB(l.clients[1])
	return l
}

// until polls another process. It is safe on any goroutine.
func (l *rewindLoad) until(what string, ok func() bool) {
	for end := time.Now().Add(rewindPatience); !ok() && !l.t.Failed(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			l.t.Errorf("not within %v: %s", rewindPatience, what)
		}
	}
}

func (l *rewindLoad) send(c *client, node int, method string, req, res proto.Message) attemptResult {
	ctx, cancel := context.WithTimeout(l.t.Context(), 30*time.Second)
	defer cancel()
	return c.send(ctx, node, method, fmt.Sprint("r", l.ids.Add(1)), false, req, res)
}

// insist repeats a request until it succeeds, or an earlier try turns out to have.
func (l *rewindLoad) insist(c *client, node int, method string, req, res proto.Message) {
	l.until(method, func() bool {
		got := l.send(c, node, method, req, res)
		return got.answer.status == http.StatusOK || got.answer.code == "already_exists"
	})
}

func (l *rewindLoad) createKB(c *client) {
	l.insist(
		c,
		0,
		"KnowledgeBaseService/CreateKnowledgeBase",
		&granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: "kb"},
		&granaryv1.CreateKnowledgeBaseResponse{},
	)
}

// add tries to write one new document, whose text contains its id.
func (l *rewindLoad) add(c *client, node int) bool {
	w := ackedWrite{tenant: c, id: fmt.Sprint("d", l.ids.Add(1)), sent: time.Now()}
	got := l.send(c, node, "DocumentService/CreateDocument", &granaryv1.CreateDocumentRequest{
		Spec:   &granaryv1.DocumentSpec{KnowledgeBase: "kb", DocumentId: w.id},
		Source: &granaryv1.CreateDocumentRequest_Text{Text: "Delivery " + w.id + " arrived."},
	}, &granaryv1.CreateDocumentResponse{})
	if got.verdict() != verdictOK {
		return false
	}
	w.acked = time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writes = append(l.writes, w)
	return true
}

func (l *rewindLoad) mustAdd(c *client, node int) {
	l.until(fmt.Sprintf("node %d takes a write of %s", node+1, c.tenant.name), func() bool { return l.add(c, node) })
}

// start runs the writers, each through one node after the other, until stop is called.
func (l *rewindLoad) start() (stop func()) {
	ctx, cancel := context.WithCancel(l.t.Context())
	var writers sync.WaitGroup
	for _, c := range l.clients[:2] {
		writers.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				l.add(c, n%len(c.http))
				sleep(ctx, rewindPace)
			}
		})
	}
	stop = func() {
		cancel()
		writers.Wait()
	}
	l.t.Cleanup(stop)
	return stop
}

// excuse allows the loss of writes that were acknowledged after replicated and sent before crashed.
func (l *rewindLoad) excuse(replicated, crashed time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.windows = append(l.windows, [2]time.Time{replicated, crashed})
}

// verify reads every acknowledged document through the first node. One that exists must be readable.
func (l *rewindLoad) verify() {
	var due, lost, excused, unreadable int
	for _, w := range l.writes {
		mayBeLost := slices.ContainsFunc(l.windows, func(x [2]time.Time) bool {
			return w.acked.After(x[0]) && w.sent.Before(x[1])
		})
		if !mayBeLost {
			due++
		}
		switch found, text := l.read(w); {
		case !found && mayBeLost:
			excused++
		case !found:
			lost++
			l.t.Logf("%s of %s, acknowledged at %s, is lost",
				w.id, w.tenant.tenant.name, w.acked.Format(time.StampMilli))
		case !strings.Contains(text, w.id):
			unreadable++
			l.t.Logf("%s of %s is unreadable: %s", w.id, w.tenant.tenant.name, text)
		}
	}
	l.t.Logf(
		"%d writes acknowledged; %d of them outside the lag, of which %d are lost; %d lost inside the lag; %d unreadable",
		len(l.writes),
		due,
		lost,
		excused,
		unreadable,
	)
	if lost > 0 || unreadable > 0 || excused == 0 {
		l.t.Error("want losses inside the lag only, and no unreadable document")
	}
}

// read waits for a document to be processed, and returns its text or what went wrong.
func (l *rewindLoad) read(w ackedWrite) (found bool, text string) {
	name := "knowledgeBases/kb/documents/" + w.id
	l.until(name+" is processed", func() bool {
		doc, res := &granaryv1.GetDocumentResponse{}, &granaryv1.GetDocumentTextResponse{}
		got := l.send(w.tenant, 0, "DocumentService/GetDocument", &granaryv1.GetDocumentRequest{Name: name}, doc)
		if found = got.answer.code != "not_found"; got.verdict() == verdictOK {
			if !isTerminal(doc.GetDocument()) {
				return false
			}
			got = l.send(
				w.tenant,
				0,
				"DocumentService/GetDocumentText",
				&granaryv1.GetDocumentTextRequest{Name: name},
				res,
			)
		}
		if text = res.GetText(); text == "" {
			text = got.why()
		}
		return got.verdict() != verdictAgain && got.verdict() != verdictUnknown
	})
	return found, text
}
