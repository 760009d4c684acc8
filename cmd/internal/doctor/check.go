// Package doctor checks a node's configuration against the real services, and collects the files of a support
// bundle. Checks of a configuration make their own connections, so they need no running node.
//
// Nothing that leaves this package contains a secret or a tenant's text: checks send only fixed probes, a [Redactor]
// cleans their messages, and [ErrorLog] keeps no free text.
package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/service"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// checkTimeout bounds each check.
const checkTimeout = 15 * time.Second

// A Check tests one thing. It has passed if it reports no problem.
type Check struct {
	Name    string
	Subject string // what is tested; also the message if the check passes
	Run     func(context.Context, *Report)
}

// Report collects the problems that a check finds.
type Report struct {
	Check
	findings []*v1.Finding
}

func (r *Report) add(severity v1.FindingSeverity, fix, message string) {
	r.findings = append(r.findings, &v1.Finding{Check: r.Name, Severity: severity, Message: message, Fix: fix})
}

// Notef reports a measurement.
func (r *Report) Notef(format string, args ...any) {
	r.add(v1.FindingSeverity_FINDING_SEVERITY_OK, "", fmt.Sprintf(format, args...))
}

// Warnf reports something that needs attention soon.
func (r *Report) Warnf(fix, format string, args ...any) {
	r.add(v1.FindingSeverity_FINDING_SEVERITY_WARNING, fix, fmt.Sprintf(format, args...))
}

// Errorf reports something that does not work.
func (r *Report) Errorf(fix, format string, args ...any) {
	r.add(v1.FindingSeverity_FINDING_SEVERITY_ERROR, fix, fmt.Sprintf(format, args...))
}

// Failed reports err as an error unless it is nil, and returns whether it did.
func (r *Report) Failed(fix string, err error) bool {
	says := serviceSays(err)
	if says != "" { // it is running, and knows the cause better
		fix = strings.Replace(fix, "Start the service", "Follow the service's message", 1)
	}

	switch e, ofService := errors.AsType[*pipeline.Error](err); {
	case ofService && e.Err != nil:
		r.Errorf(fix, "%s (%v)%s", service.WithoutReferral(e.Message), e.Err, says)
	case ofService:
		r.Errorf(fix, "%s", e.Message)
	case errors.Is(err, context.DeadlineExceeded):
		r.Errorf(fix, "%s: timed out", r.Subject)
	case err != nil:
		r.Errorf(
			fix,
			"%s: %s%s",
			r.Subject,
			strings.ReplaceAll(err.Error(), storeapi.ErrUnavailable.Error()+": ", ""),
			says,
		)
	}
	return err != nil
}

// serviceSays quotes a service's own reason for an error, or returns "". Errors leave it out, because it may repeat
// the request, but that of a check has no tenant's text.
func serviceSays(err error) string {
	if message := service.MessageOf(err); message != "" {
		return ". The service says: " + message
	}
	return ""
}

func withServiceReason(err error) string {
	return service.WithoutReferral(err.Error()) + serviceSays(err)
}

// Probe returns a check that runs probe, and suggests the same fix for any error.
func Probe(name, subject, fix string, probe func(context.Context) error) Check {
	return Check{name, subject, func(ctx context.Context, r *Report) { r.Failed(fix, probe(ctx)) }}
}

// Run runs checks concurrently.
func Run(ctx context.Context, checks []Check, redactor Redactor) []*v1.Finding {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	results := make([][]*v1.Finding, len(checks))
	var running sync.WaitGroup
	for i, c := range checks {
		running.Go(func() {
			r := &Report{Check: c}
			c.Run(ctx, r)
			if len(r.findings) == 0 {
				r.add(v1.FindingSeverity_FINDING_SEVERITY_OK, "", r.Subject)
			}
			for _, f := range r.findings {
				f.Message = redactor.Redact(f.GetMessage())
			}
			results[i] = r.findings
		})
	}
	running.Wait()
	return merge(slices.Concat(results...))
}

// merge orders findings, and joins those that differ only in their node.
func merge(findings []*v1.Finding) (out []*v1.Finding) {
	compare := func(a, b *v1.Finding) int {
		return cmp.Or(
			cmp.Compare(a.GetCheck(), b.GetCheck()),
			cmp.Compare(b.GetSeverity(), a.GetSeverity()),
			cmp.Compare(a.GetMessage(), b.GetMessage()),
		)
	}
	slices.SortStableFunc(findings, compare)
	for _, f := range findings {
		if last := len(out) - 1; last >= 0 && compare(out[last], f) == 0 {
			out[last].Nodes = append(out[last].Nodes, f.GetNodes()...)
		} else {
			out = append(out, f)
		}
	}
	return out
}
