package importer

import (
	"context"
	"fmt"
	"path"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/records"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Options are a user's choices. Messages name them by the flags of "granary doc import".
type Options struct {
	Roles   records.Roles
	Dialect records.Dialect
	Access  *v1.AccessRule // for all records

	Batch, IDPrefix, MediaType, Encoding, Sheet string
	Prune, Force, DryRun, Wait, UpdateMetadata  bool
}

// Config is one import.
type Config struct {
	Options
	KB       string // its resource name
	Name     string // of the file
	IsStream bool   // the file can be read only once

	// Convert is [records.Convert] for the file. Each call has the same options.
	Convert func(context.Context, records.Options, records.Sink) error
	// HasID, if set, reports whether the file has a record. The import then remembers no other documents.
	HasID func(id string) bool

	API      API
	Observer Observer
}

// API is the server as the importing user sees it.
type API struct {
	Docs    granaryv1connect.DocumentServiceClient
	KBs     granaryv1connect.KnowledgeBaseServiceClient
	Tenants granaryv1connect.TenantServiceClient
	Access  granaryv1connect.AccessServiceClient

	// Retry makes a call, and repeats it after a transient error.
	Retry func(ctx context.Context, call func(context.Context) error) error
	Sleep func(context.Context, time.Duration) error
}

// Observer follows an import.
type Observer interface {
	// Mapped is called once the report has its Fields.
	Mapped(*Report)
	// Note is told what was guessed, skipped or replaced.
	Note(text string)
	// Warn is told what may make results wrong, or admit other readers.
	Warn(text string)
	// Failed is told of each rejected record, but only of the first that a quota rejects.
	Failed(Failure)
	// Progressed is called after each step. pending counts the documents that the server has yet to process.
	Progressed(r *Report, pending int64)
}

// Error is a reason not to import a file, which its user can act on.
type Error struct {
	Reason  string // may be empty
	Message string
	Hints   []string
	IsUsage bool // the options are wrong
}

// Error implements error.
func (e *Error) Error() string { return e.Message }

func usageErrorf(format string, args ...any) error {
	return &Error{Message: fmt.Sprintf(format, args...), IsUsage: true}
}

func (c *Config) validate() error {
	if err := c.Dialect.Validate(); err != nil {
		return usageErrorf("%v", err)
	}

	switch {
	case c.Roles.Access != nil && len(c.Roles.Access) != 1, len(c.Roles.Vector) > 1:
		return usageErrorf("--access and --vector take one field")
	case c.Access != nil && c.Roles.Access != nil:
		return usageErrorf("--access cannot be combined with a rule for all records")
	case c.UpdateMetadata && (c.Prune || c.Access != nil):
		return usageErrorf("--update-metadata cannot be combined with --prune or an access rule")
	case declaresFraction(c.MediaType):
		return usageErrorf("--type takes a media type; to set the type of a column, run `granary table declare`")
	case c.Prune && c.IsStream:
		return usageErrorf("--prune reads the records twice; save them to a file")
	}
	return nil
}

// declaresFraction recognizes the flag that converts a table, if it was passed to the import by mistake. Other column
// types pass, because scripts for earlier releases may have them.
func declaresFraction(mediaType string) bool {
	return strings.HasSuffix(mediaType, "="+settings.FractionType)
}

// pageSize is how many documents one call can list or delete.
const pageSize = 1000

// call calls a method with retries.
func call[Req, Res any](
	ctx context.Context,
	api API,
	method func(context.Context, Req) (Res, error),
	req Req,
) (res Res, err error) {
	err = api.Retry(ctx, func(ctx context.Context) (err error) {
		res, err = method(ctx, req)
		return err
	})
	return res, err
}

// listDocuments visits the documents of all pages.
func (a API) listDocuments(ctx context.Context, req *v1.ListDocumentsRequest, visit func(string, *v1.Document)) error {
	req.PageSize = pageSize
	for {
		page, err := call(ctx, a, a.Docs.ListDocuments, req)
		if err != nil {
			return err
		}

		for _, d := range page.GetDocuments() {
			visit(path.Base(d.GetName()), d)
		}
		if req.PageToken = page.GetNextPageToken(); req.GetPageToken() == "" {
			return nil
		}
	}
}

func documentName(base, id string) string { return base + "/documents/" + id }
