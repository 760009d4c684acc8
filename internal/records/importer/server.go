package importer

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/client"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/pipeline/sandbox"
	"granary.dev/granary/internal/records"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

const (
	// maxImports bounds the imports that a node runs at a time. Each remembers the ids of its file.
	maxImports = 8
	// maxTenantImports leaves room for a dry run beside an import.
	maxTenantImports = 2

	// The limits of a response.
	maxShownFields = 1000
	maxShownItems  = 100
	maxShownBytes  = 1024
)

// Server imports uploaded files. It is safe for concurrent use.
type Server struct {
	Workers    *sandbox.Pool // read the files
	ScratchDir string        // holds their records during an import, encrypted

	mu      sync.Mutex
	running []string // the tenant of each import
}

// admit reserves a place for an import of a tenant.
func (s *Server) admit(tenant string) (release func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	own := 0
	for _, other := range s.running {
		if other == tenant {
			own++
		}
	}

	// Half of the places are kept for the first import of each tenant.
	if own >= maxTenantImports || len(s.running) >= maxImports/(own+1) {
		return nil, apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonBusy,
			"Too many imports are running. Try again when one has ended.").After(time.Second)
	}

	s.running = append(s.running, tenant)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()

		at := slices.Index(s.running, tenant)
		s.running = slices.Delete(s.running, at, at+1)
	}, nil
}

// ImportRecords runs a request over its file, which has file.N bytes. api makes calls as the request's caller.
func (s *Server) ImportRecords(
	ctx context.Context,
	tenant string,
	api *connect.Client,
	req *v1.ImportRecordsRequest,
	file *io.LimitedReader,
	send func(*v1.ImportRecordsResponse) error,
) (err error) {
	// With an invalid rule, the call would succeed, and only its report would say that every record failed.
	if rule := req.GetAccess(); rule != nil {
		if _, err := parseRule(rule); err != nil {
			return err
		}
	}

	release, err := s.admit(tenant)
	if err != nil {
		return err
	}
	defer release()

	if err := os.MkdirAll(s.ScratchDir, 0o700); err != nil {
		return err
	}
	scratch, err := sandbox.NewScratch(s.ScratchDir, "records-*")
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, scratch.Remove()) }()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	u := &upload{workers: s.Workers, tenant: tenant, file: file, scratch: scratch, send: send, cancel: cancel}
	report, err := Run(ctx, Config{
		Options:  optionsOf(req),
		KB:       req.GetParent(),
		Name:     req.GetFileName(),
		Convert:  u.convert,
		HasID:    func(id string) bool { return u.ids[id] },
		API:      newAPI(api),
		Observer: u,
	})

	// After an error, the report says what was imported, or what the rejected file has.
	if report.Fields != nil || err == nil {
		u.Progressed(report, 0)
	}
	return apiErrorOf(cmp.Or(u.sendErr, err))
}

func newAPI(c *connect.Client) API {
	return API{
		Docs:    granaryv1connect.NewDocumentServiceClient(c),
		KBs:     granaryv1connect.NewKnowledgeBaseServiceClient(c),
		Tenants: granaryv1connect.NewTenantServiceClient(c),
		Access:  granaryv1connect.NewAccessServiceClient(c),
		Retry: func(ctx context.Context, call func(context.Context) error) error {
			return client.Retrier{}.Do(ctx, func() error { return call(ctx) })
		},
		Sleep: ctxtime.Sleep,
	}
}

func optionsOf(req *v1.ImportRecordsRequest) Options {
	role := func(fields []string) []string {
		switch {
		case len(fields) == 0:
			return nil
		case len(fields) == 1 && fields[0] == "":
			return []string{}
		}
		return fields
	}

	roles := req.GetRoles()
	return Options{
		Roles: records.Roles{
			ID:     role(roles.GetId()),
			Title:  role(roles.GetTitle()),
			Text:   role(roles.GetText()),
			Date:   role(roles.GetDate()),
			Link:   role(roles.GetLink()),
			Access: role(roles.GetAccess()),
			Vector: role(roles.GetVector()),
			List:   role(roles.GetList()),
			Ignore: role(roles.GetIgnore()),
		},
		Dialect: records.Dialect{
			NoHeader:         req.GetNoHeader(),
			DecimalSeparator: req.GetDecimalSeparator(),
			DateOrder:        req.GetDateOrder(),
			JSONLayout:       req.GetJsonLayout(),
		},
		Access:   req.GetAccess(),
		Batch:    req.GetBatch(),
		IDPrefix: req.GetIdPrefix(),
		Encoding: req.GetEncoding(),
		Sheet:    req.GetSheet(),
		Prune:    req.GetPrune(),
		Force:    req.GetForce(),
		DryRun:   req.GetDryRun(),
	}
}

// apiErrorOf converts an [*Error], and returns any other error as it is.
func apiErrorOf(err error) error {
	e, ok := errors.AsType[*Error](err)
	if !ok {
		return err
	}

	switch e.Reason {
	case "":
		return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid, "%s", e.Message)
	case apierror.ReasonDocumentLimit:
		return apierror.Errorf(apierror.CodeResourceExhausted, e.Reason, "%s", e.Message)
	}
	return apierror.Errorf(apierror.CodeFailedPrecondition, e.Reason, "%s", e.Message)
}
