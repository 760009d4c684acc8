package gateway

import (
	"context"
	"net/http"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/admission"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

const (
	defaultRequestMemory = 1 << 30
	// streamWindow is the data of one message of an upload.
	streamWindow = 1 << 20
)

// maxMessageBytes returns the size limit of a method's request messages.
func maxMessageBytes(spec connect.Spec) int {
	if spec.StreamType == connect.StreamTypeClient {
		return streamMaxBytes
	}

	switch spec.Procedure {
	case granaryv1connect.DocumentServiceCreateDocumentProcedure,
		granaryv1connect.DocumentServiceAppendUploadProcedure,
		granaryv1connect.DraftServiceAddDraftSourceProcedure,
		granaryv1connect.FileServiceCreateFileProcedure,
		granaryv1connect.DocumentServiceBatchCreateDocumentsProcedure,
		granaryv1connect.DocumentServiceBatchUploadDocumentsProcedure,
		granaryv1connect.DocumentServiceImportRecordsProcedure,
		granaryv1connect.DocumentServiceBatchUpsertDocumentsProcedure,
		granaryv1connect.DocumentServiceAnnounceFilesProcedure,
		granaryv1connect.DocumentServiceBatchUpdateDocumentsProcedure:
		return inlineMaxBytes // 4 MiB of inline content, which JSON escapes and base64 expand
	case granaryv1connect.AskServiceAskProcedure:
		return askMaxBytes
	}
	return readMaxBytes
}

// workingMemory estimates the buffers and pages that a stream keeps, in bytes. Answers reserve theirs when they leave
// their queue.
func workingMemory(procedure string) int64 {
	switch procedure {
	case granaryv1connect.ArchiveServiceImportKnowledgeBaseProcedure,
		granaryv1connect.ArchiveServiceImportTenantProcedure,
		granaryv1connect.DocumentServiceImportRecordsProcedure:
		return 12 << 20
	case granaryv1connect.ArchiveServiceExportKnowledgeBaseProcedure,
		granaryv1connect.ArchiveServiceExportTenantProcedure:
		return 6 << 20
	case granaryv1connect.DocumentServiceDownloadDocumentProcedure,
		granaryv1connect.FileServiceDownloadFileProcedure,
		granaryv1connect.AuditServiceExportAuditProcedure:
		return 1 << 20
	}
	return 0
}

// reserveMemory charges a call's memory to its caller.
func reserveMemory(next connect.ServerFunc) connect.ServerFunc {
	return func(ctx context.Context, spec connect.Spec, stream connect.ServerStream) error {
		account, working := caller.FromContext(ctx).MemoryAccount(), workingMemory(spec.Procedure)
		_, _, _, isOfAdapter := inprocess.Caller(ctx)

		reserve := admission.ReserveBeforeBody
		switch {
		case isOfAdapter: // the body is that of the adapter's request
			reserve = admission.Reserve
		case spec.StreamType != connect.StreamTypeClient:
			admission.Expect(ctx, account, int64(maxMessageBytes(spec)))
		case working > 0:
			admission.ExpectStream(ctx, account, 0) // its messages are part of that
		default:
			admission.ExpectStream(ctx, account, streamWindow)
		}

		if working > 0 {
			release, err := reserve(ctx, account, working)
			if err != nil {
				return err
			}
			defer release()

			if !isOfAdapter {
				rpc.ConnectionOf(ctx).Reading() // a wait was not the client's delay
			}
		}
		return next(ctx, spec, stream)
	}
}

// memoryAccountOf identifies the sender of a body that an adapter reads before its first call.
func (g *Gateway) memoryAccountOf(r *http.Request) string {
	remote := g.clientAddress(r.RemoteAddr, r.Header.Values("X-Forwarded-For"))
	return g.auth.MemoryAccountOf(r.Context(), r.Header.Get("Authorization"), remote)
}

// RequestMemory returns the bytes that requests have reserved, and how many requests wait for more.
func (g *Gateway) RequestMemory() (bytes int64, waiting int) { return g.admission.Usage() }
