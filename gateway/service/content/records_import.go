package content

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

const (
	maxImportBytes    = 50 << 20
	maxImportTime     = time.Hour
	maxImportWarnings = 100
)

// RecordImporter plans and runs the import of a file.
type RecordImporter interface {
	// ImportRecords reads the file.N bytes of a request's file. api makes calls as the request's caller.
	ImportRecords(
		ctx context.Context,
		tenant string,
		api *connect.Client,
		req *v1.ImportRecordsRequest,
		file *io.LimitedReader,
		send func(*v1.ImportRecordsResponse) error,
	) error
}

// documentService adds ImportRecords to the methods that it is built on.
type documentService struct {
	documents
	importer RecordImporter
	api      *connect.Client
}

// ImportRecords implements the service.
func (s documentService) ImportRecords(
	ctx context.Context,
	req *v1.ImportRecordsRequest,
	stream granaryv1connect.DocumentServiceImportRecordsServerStream,
) error {
	owner, err := rpc.NormalizeKnowledgeBase("parent", &req.Parent)
	if err != nil {
		return err
	}

	// An empty update checks the caller's role in this knowledge base, before the file costs anything.
	probe := &v1.BatchUpdateDocumentsRequest{Parent: owner}
	if _, err := s.BatchUpdateDocuments(ctx, probe); err != nil {
		return err
	}
	if s.importer == nil {
		return apierror.Errorf(apierror.CodeUnimplemented, apierror.ReasonUnknownOperation,
			"This server imports no files.")
	}

	if req.GetUploadToken() == "" {
		file := &io.LimitedReader{R: bytes.NewReader(req.GetData()), N: int64(len(req.GetData()))}
		return s.importFile(ctx, req, file, stream.Send)
	}

	upload, parts, err := s.openUpload(ctx, req.GetUploadToken())
	if err != nil {
		return err
	}
	defer func() { _ = parts.Close() }()
	if upload.size() > maxImportBytes {
		return rpc.Invalid(apierror.ReasonUploadTooLarge, "upload_token",
			`The server imports files of up to %d MiB. Use "granary doc import" for this one.`, maxImportBytes>>20)
	}

	err = s.importFile(ctx, req, &io.LimitedReader{R: parts, N: upload.size()}, stream.Send)
	if err == nil && !req.GetDryRun() {
		for _, part := range upload.Parts {
			s.DeleteBlobs(ctx, part.id())
		}
	}
	return err
}

func (s documentService) importFile(
	ctx context.Context,
	req *v1.ImportRecordsRequest,
	file *io.LimitedReader,
	send func(*v1.ImportRecordsResponse) error,
) error {
	connection, call := rpc.ConnectionOf(ctx), caller.FromContext(ctx)
	connection.Streaming()

	ctx, cancel := context.WithTimeout(inprocess.ForCallerOf(ctx, call.RequestID), maxImportTime)
	defer cancel()

	var warnings []string
	report := func(r *v1.ImportRecordsResponse) error {
		warnings = append(warnings, inprocess.TakeWarnings(ctx)...)
		all := slices.Concat(r.GetWarnings(), warnings)
		r.Warnings = all[:min(len(all), maxImportWarnings)]
		return connection.Send(func() error { return send(r) })
	}
	return errorOfCall(s.importer.ImportRecords(ctx, call.Principal.Tenant, s.api, req, file, report))
}

// errorOfCall makes the error of one of an import's calls that of the import.
func errorOfCall(err error) error {
	if _, isOfCall := errors.AsType[*connect.Error](err); !isOfCall {
		return err
	}

	p := inprocess.ProblemOf(err)
	for code, wire := range rpc.Codes {
		if wire == p.Code && wire != connect.CodeInternal {
			return apierror.Errorf(code, p.Reason, "%s", p.Message).After(p.RetryAfter)
		}
	}
	return err
}
