package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/gateway/auth"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	screenLimit   = 200 * time.Millisecond // that no screen is to wait longer for the server
	consoleTenant = "large"
)

// console times what the screens of the console ask of the real program: about a large
// knowledge base, while another tenant keeps all processors busy.
func console(ctx context.Context, args []string) (err error) {
	fs := flag.NewFlagSet("console", flag.ContinueOnError)
	granary := fs.String("granary", "bin/granary", "the program")
	docs := fs.Int("docs", 100_000, "documents of one line in the knowledge base")
	rounds := fs.Int("rounds", 40, "how often each call is timed")
	wait := fs.Duration("wait", 20*time.Minute, "for documents to be ready; the rest is processed while calls are timed")
	stay := fs.Bool("stay", false, "the server stays until ^C, to be looked at")
	if err := fs.Parse(args); err != nil {
		return err
	}
	if *docs < 1 || *rounds < 1 {
		return errors.New("-docs and -rounds must be above 0")
	}
	s, err := startFlooded(ctx, *granary)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.end()) }()
	note("the console is at http://%s/console, the data in %s", s.address, s.dir)
	large, err := s.tenant(ctx, consoleTenant, false)
	if err != nil {
		return err
	}
	if err := large.fill(ctx, *docs); err != nil {
		return err
	}
	ready, err := large.awaitReady(ctx, *docs, time.Now().Add(*wait))
	if err != nil {
		return err
	}
	err = timeScreens(ctx, s, screens(*docs), *rounds, fmt.Sprintf(
		"%d documents of one chunk, %d of them ready; another tenant floods the node; JSON over loopback; %d rounds; %s", *docs, ready, *rounds, machine()))
	if *stay {
		<-ctx.Done()
	}
	return err
}

// fill adds documents that cost little.
func (t *floodTenant) fill(ctx context.Context, docs int) error {
	return inParallel(seeders, docs, func(i int) error {
		_, err := t.docs.CreateDocument(ctx, &granaryv1.CreateDocumentRequest{
			Spec:   &granaryv1.DocumentSpec{KnowledgeBase: "kb", DocumentId: fmt.Sprint("d", i), DisplayName: fmt.Sprintf("Reports/Harvest %06d.txt", i)},
			Source: &granaryv1.CreateDocumentRequest_Text{Text: fmt.Sprintf("Die Ernte liegt seit gestern in der Scheune %d.", i)}})
		return err
	})
}

// awaitReady waits until all documents are ready or the time is over, and tells how many are.
func (t *floodTenant) awaitReady(ctx context.Context, docs int, until time.Time) (int64, error) {
	for {
		list, err := t.docs.ListDocuments(ctx, &granaryv1.ListDocumentsRequest{Parent: "kb", PageSize: 1, Count: true})
		ready := list.GetStateCounts()["READY"]
		if err != nil || ready == int64(docs) || time.Now().After(until) {
			return ready, err
		}
		note("documents by state: %v", list.GetStateCounts())
		if err := pause(ctx, 10*time.Second); err != nil {
			return ready, err
		}
	}
}

func timeScreens(ctx context.Context, s *flooded, all []screen, rounds int, setting string) error {
	admin, err := s.authority.Issue(auth.Grant{Tenant: consoleTenant, Subject: "bench", Roles: []string{"admin"}})
	if err != nil {
		return err
	}
	operator, err := os.ReadFile(filepath.Join(s.dir, "dev-operator-token"))
	if err != nil {
		return err
	}
	noisy, err := s.tenant(ctx, "noisy", true)
	if err != nil {
		return err
	}
	flooding, stop := context.WithCancel(ctx)
	poured := noisy.pour(flooding, math.MaxInt, 2)
	defer func() { stop(); <-poured }()
	err = pause(ctx, 3*time.Second)
	for _, screen := range all {
		token := admin.Reveal()
		if screen.operator {
			token = strings.TrimSpace(string(operator))
		}
		err = errors.Join(err, screen.measure(ctx, &http.Client{Transport: withToken{token}}, s.address, rounds, setting))
	}
	return err
}

// measure makes a screen's calls side by side, as a browser does, and times them to the last answer.
func (s screen) measure(ctx context.Context, client *http.Client, address string, rounds int, setting string) error {
	var took []time.Duration
	for round := range rounds + 1 {
		start := time.Now()
		if err := inParallel(len(s.calls), len(s.calls), func(i int) error { return postCall(ctx, client, address, s.calls[i], round) }); err != nil {
			return err
		}
		took = append(took, time.Since(start))
	}
	first, later := took[:1], took[1:]
	row("J1 console: "+s.name, fmt.Sprintf("p50 %s, p95 %s, the first time %s", millis(later, 50), millis(later, 95), millis(first, 0)),
		"limit "+ms(screenLimit), fmt.Sprintf("p95 %.2f ×, slowest %.2f ×", float64(at(later, 95))/float64(screenLimit), float64(slices.Max(took))/float64(screenLimit)), setting)
	return nil
}

func postCall(ctx context.Context, client *http.Client, address, call string, round int) error {
	method, body, _ := strings.Cut(strings.ReplaceAll(call, "ROUND", fmt.Sprint(round)), " ")
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+"/granary.v1."+method, strings.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/json")
	res, err := client.Do(r)
	if err != nil {
		return err
	}
	answer, err := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s %s", method, res.Status, answer)
	}
	return errors.Join(err, res.Body.Close())
}
