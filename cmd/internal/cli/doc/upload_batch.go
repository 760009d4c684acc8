package doc

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connectproto"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/client/bodylimit"
	"granary.dev/granary/client/sources"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// batchSender uploads small files with BatchUploadDocuments, so that a folder takes few API calls. It covers only the
// usual case, and leaves every other step to [adder.do].
type batchSender struct {
	*adder
	steps   []step
	waiting *waiter

	isReported    []bool // of each step; only the worker that has its batch writes it
	isUnsupported atomic.Bool
}

// batches returns the positions of the steps that go in batches.
func (b *batchSender) batches() [][]int {
	sizes := make([]int64, len(b.steps))
	for i, s := range b.steps {
		size, err := s.size()
		if sizes[i] = size; err != nil || !b.isUpload(s) {
			sizes[i] = sources.NotBatched
		}
	}
	return sources.Batches(sizes)
}

// isUpload reports whether one upload of a file does all that a step is for.
func (b *batchSender) isUpload(s step) bool {
	switch {
	case s.err != nil, s.file == "", s.oldOrigin != "":
		return false
	case s.send:
		return true
	}

	// An upload of the same content sets the properties from the flags, as an update does.
	return len(b.updateRequest(s).GetUpdateMask().GetPaths()) > 0
}

// remaining returns the steps that no batch has completed.
func (b *batchSender) remaining() (steps []step) {
	for i, s := range b.steps {
		if !b.isReported[i] {
			steps = append(steps, s)
		}
	}
	return steps
}

// send uploads one batch and reports its outcomes. It returns false if the remaining steps should be abandoned.
func (b *batchSender) send(ctx context.Context, batch []int) bool {
	if b.isUnsupported.Load() {
		return true
	}

	request := &granaryv1.BatchUploadDocumentsRequest{Parent: b.kb, RequestId: cmdutil.RequestID()}
	var sent []int
	for _, i := range batch {
		if upload := b.uploadOf(b.steps[i]); upload != nil {
			request.Uploads = append(request.Uploads, upload)
			sent = append(sent, i)
		}
	}
	if len(sent) == 0 {
		return true
	}

	results, err := b.call(ctx, request)
	if bodylimit.Exceeded(err) && len(sent) > 1 {
		return b.send(ctx, sent[:len(sent)/2]) && b.send(ctx, sent[len(sent)/2:])
	}
	if connect.CodeOf(err) == connect.CodeUnimplemented { // a server of an earlier release
		b.isUnsupported.Store(true)
	}
	if err != nil && !mayHaveApplied(err) {
		return true // each file on its own may still fit the storage quota
	}

	goesOn := true
	for n, i := range sent {
		b.isReported[i] = true
		if err != nil {
			goesOn = b.report(ctx, b.steps[i], b.waiting, "", addition{}, err) && goesOn
		} else {
			goesOn = b.reportResult(ctx, b.steps[i], results[n]) && goesOn
		}
	}
	return goesOn
}

// uploadOf reads the file of a step. It returns nil if that fails, or if the file has grown too large.
func (b *batchSender) uploadOf(s step) *granaryv1.DocumentUpload {
	body, err := s.open()
	if err != nil {
		return nil
	}
	defer func() { _ = body.Close() }()

	data, err := io.ReadAll(io.LimitReader(body, sources.MaxBatchedFile+1))
	if err != nil || len(data) > sources.MaxBatchedFile {
		return nil
	}

	spec := s.spec(b.template)
	spec.RequestId = ""
	if !s.send { // the document keeps its name, and is not parsed again
		spec.DisplayName = b.updateRequest(s).GetDocument().GetDisplayName()
		spec.MediaType = ""
	}
	return &granaryv1.DocumentUpload{Spec: spec, Data: data}
}

// call returns one result for each upload.
func (b *batchSender) call(
	ctx context.Context,
	request *granaryv1.BatchUploadDocumentsRequest,
) (results []*granaryv1.UploadResult, err error) {
	timeout := b.session.Timeout + time.Duration(proto.Size(request)/minUploadRate)*time.Second
	err = b.session.Retry(ctx, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()

		response, err := b.session.Docs.BatchUploadDocuments(ctx, request)
		results = response.GetResults()
		return err
	})

	if err == nil && len(results) != len(request.GetUploads()) {
		err = connect.NewError(connect.CodeInternal, "the server's response lacks the results of some files")
	}
	return results, err
}

// mayHaveApplied reports whether the server may have added the files of a failed call. Sending them again could
// then create a second version.
func mayHaveApplied(err error) bool {
	switch connect.CodeOf(err) {
	case connect.CodeUnavailable, connect.CodeDeadlineExceeded, connect.CodeCanceled, connect.CodeInternal:
		return true
	}
	return errors.Is(err, context.Canceled)
}

func (b *batchSender) reportResult(ctx context.Context, s step, result *granaryv1.UploadResult) bool {
	if result.GetError() != nil {
		return b.report(ctx, s, b.waiting, "", addition{}, rpcErrorOf(result.GetError()))
	}

	// The output is that of a single upload, also with --json.
	response := &granaryv1.UploadDocumentResponse{
		Document:  result.GetDocument(),
		Duplicate: result.GetDuplicate(),
		Updated:   result.GetUpdated() || s.isMoved,
	}
	added := addition{response.GetDocument(), response.GetDuplicate(), response.GetUpdated(), response}

	verb := added.verb()
	if s.isMoved && added.duplicate {
		verb = "moved"
	}
	return b.report(ctx, s, b.waiting, verb, added, nil)
}

// rpcErrorOf returns the error that a single upload would have failed with.
func rpcErrorOf(e *granaryv1.UploadError) error {
	invalid := &errdetails.BadRequest{}
	for _, v := range e.GetViolations() {
		invalid.FieldViolations = append(invalid.FieldViolations,
			&errdetails.BadRequest_FieldViolation{Field: v.GetField(), Description: v.GetDescription()})
	}

	details := []proto.Message{&errdetails.ErrorInfo{Reason: e.GetReason(), Metadata: e.GetMetadata()}, invalid}
	if e.GetQuotaSubject() != "" {
		violation := &errdetails.QuotaFailure_Violation{Subject: e.GetQuotaSubject(), Description: e.GetMessage()}
		details = append(details, &errdetails.QuotaFailure{Violations: []*errdetails.QuotaFailure_Violation{violation}})
	}

	out := connect.NewError(connect.Code(e.GetCode()), e.GetMessage())
	for _, d := range details {
		if detail, err := connectproto.NewErrorDetail(d); err == nil { // cannot fail for what was just decoded
			out = out.WithDetail(detail)
		}
	}
	return out
}
