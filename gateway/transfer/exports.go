package transfer

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"time"

	"github.com/klauspost/compress/zstd"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/archive"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// archives serves granary.v1.ArchiveService. A node holds only one page of documents and one piece of a source per
// archive.
type archives struct{ *service.Backend }

// exportPage is how many documents an export reads at a time.
const exportPage = 100

// ExportKnowledgeBase implements the service.
func (s archives) ExportKnowledgeBase(
	ctx context.Context,
	req *v1.ExportKnowledgeBaseRequest,
	stream granaryv1connect.ArchiveServiceExportKnowledgeBaseServerStream,
) error {
	id, _, err := rpc.ParseKnowledgeBase("name", req.GetName())
	if err != nil {
		return err
	}
	e := &exporter{Backend: s.Backend, ctx: ctx, id: id}
	first, err := e.page()
	if err != nil {
		return err
	}
	defer e.end()
	rpc.ConnectionOf(ctx).Streaming()
	out, done := s.newCompressor(ctx, req.GetCompression(), func(b []byte) error {
		return rpc.ConnectionOf(ctx).Send(func() error { return stream.Send(&v1.ExportKnowledgeBaseResponse{Data: b}) })
	})
	h, err := e.header(first)
	if err != nil {
		return err
	}
	w, err := archive.NewWriter(out, h)
	if err != nil {
		return err
	}
	erased, err := e.write(w, first)
	if err != nil {
		return err
	}
	return errors.Join(w.Close(erased), done())
}

// ExportTenant implements the service.
func (s archives) ExportTenant(
	ctx context.Context,
	req *v1.ExportTenantRequest,
	stream granaryv1connect.ArchiveServiceExportTenantServerStream,
) error {
	reply, err := s.AskTenant(
		ctx,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_Get{Get: &v1.GetTenantRequest{}}},
		"",
	)
	if err != nil {
		return err
	}
	tenant, err := protojson.Marshal(reply.GetTenant())
	if err != nil {
		return err
	}
	rpc.ConnectionOf(ctx).Streaming()
	out, done := s.newCompressor(ctx, req.GetCompression(), func(b []byte) error {
		return rpc.ConnectionOf(ctx).Send(func() error { return stream.Send(&v1.ExportTenantResponse{Data: b}) })
	})
	who, err := s.exportAccess(ctx)
	if err != nil {
		return err
	}
	if who.Groups, err = s.exportGroups(ctx); err != nil {
		return err
	}
	w, err := archive.NewTenantWriter(out, time.Now().UTC(), tenant, who)
	if err != nil {
		return err
	}
	if err := s.exportFiles(&exporter{Backend: s.Backend, ctx: ctx}, w); err != nil {
		return err
	}
	list := &v1.ListKnowledgeBasesRequest{PageSize: 1000}
	for {
		reply, err := s.AskTenant(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_List{List: list}}, "")
		if err != nil {
			return err
		}
		for _, k := range reply.GetList().GetKnowledgeBases() {
			if err := s.exportPart(ctx, w, k.GetName()); err != nil {
				return err
			}
		}
		if list.PageToken = reply.GetList().GetNextPageToken(); list.GetPageToken() == "" {
			return errors.Join(w.Close(), done())
		}
	}
}

// exportPart writes one knowledge base into a tenant's archive. One that was deleted
// since it was listed has no part.
func (s archives) exportPart(ctx context.Context, w *archive.TenantWriter, name string) error {
	id, _, err := rpc.ParseKnowledgeBase("name", name)
	if err != nil {
		return err
	}
	e := &exporter{Backend: s.Backend, ctx: ctx, id: id}
	first, err := e.page()
	if gone, ok := errors.AsType[*apierror.Error](err); ok && gone.Reason == apierror.ReasonKnowledgeBaseNotFound {
		return nil
	}
	if err != nil {
		return err
	}
	defer e.end()
	h, err := e.header(first)
	if err != nil {
		return err
	}
	part, err := w.KnowledgeBase(h)
	if err != nil {
		return err
	}
	erased, err := e.write(part, first)
	if err != nil {
		return err
	}
	return w.End(part, erased)
}

// newCompressor returns the writer of an archive, and a function that flushes it.
func (s archives) newCompressor(
	ctx context.Context,
	c v1.Compression,
	send func([]byte) error,
) (io.Writer, func() error) {
	// An export is background work, but must hold no core while its client is slow.
	const timePerByte = 10 * time.Nanosecond // roughly, to read, hash and compress
	paced := func(b []byte) error {
		s.Gate.Spend(ctx, caller.FromContext(ctx).Principal.Tenant, time.Duration(len(b))*timePerByte)
		return send(b)
	}

	out := bufio.NewWriterSize(rpc.Sender(paced), rpc.PieceBytes)
	if c == v1.Compression_COMPRESSION_NONE {
		return out, out.Flush
	}
	z, err := zstd.NewWriter(out, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20))
	if err != nil { // only for conflicting options
		return out, func() error { return err }
	}
	return z, func() error { return errors.Join(z.Close(), out.Flush()) }
}

// exporter reads one knowledge base as it was at one revision.
type exporter struct {
	*service.Backend
	ctx    context.Context
	id     string
	export string
	after  int64

	workspace string
	directory directory
	holders   holders
}

func (e *exporter) page() (*nodev1.ExportPage, error) {
	return e.ask(e.ctx, &nodev1.ReadExport{Export: e.export, After: e.after, Limit: exportPage})
}

func (e *exporter) ask(ctx context.Context, r *nodev1.ReadExport) (*nodev1.ExportPage, error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()
	reply, err := e.AskKnowledgeBase(
		ctx,
		e.id,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ReadExport{ReadExport: r}},
		"",
	)
	if err != nil {
		return nil, err
	}
	p := reply.GetExportPage()
	if p == nil {
		return nil, rpc.ErrReply
	}
	if e.export == "" {
		e.workspace = kb.WorkspaceOr(p.GetKnowledgeBase().GetWorkspace())
	}
	e.export = p.GetExport()
	if n := len(p.GetDocuments()); n > 0 {
		e.after = p.GetDocuments()[n-1].GetCreatedRevision()
	}
	return p, nil
}

// end releases the export in the knowledge base, where it would otherwise expire.
func (e *exporter) end() {
	ctx := context.WithoutCancel(e.ctx)
	if _, err := e.ask(ctx, &nodev1.ReadExport{Export: e.export, End: true}); err != nil {
		e.Log.DebugContext(ctx, "failed to finish the export", slog.Any("error", err))
	}
}

func (e *exporter) header(first *nodev1.ExportPage) (archive.Header, error) {
	k := first.GetKnowledgeBase()
	h := archive.Header{
		Created:  time.Now().UTC(),
		Revision: first.GetRevision(),
		KnowledgeBase: archive.KnowledgeBase{
			ID:          e.id,
			DisplayName: k.GetDisplayName(),
			Description: k.GetDescription(),
			Workspace:   k.GetWorkspace(),
			Labels:      k.GetLabels(),
		},
	}
	if first.GetHasAccessRules() {
		h.Version = archive.RestrictedVersion
	}
	var err error
	if e.holders, err = readHolders(e.ctx, e.Backend, h.Created); err != nil {
		return h, err
	}
	if h.KnowledgeBase.FolderRules, err = e.folderRules(first.GetFolderRules()); err != nil {
		return h, err
	}
	if len(h.KnowledgeBase.FolderRules) > 0 {
		h.Version = archive.FolderVersion
	}
	if first.GetHasVerifiedAnswers() {
		h.Version = archive.VerifiedVersion
	}
	if h.KnowledgeBase.ExpireAfterIdle, err = message(k.GetExpireAfterIdle()); err != nil {
		return h, err
	}
	if h.KnowledgeBase.KeepVersions, err = message(k.GetKeepVersions()); err != nil {
		return h, err
	}
	if h.KnowledgeBase.Config, err = message(k.GetConfig()); err != nil {
		return h, err
	}
	h.KnowledgeBase.Retention, err = message(k.GetRetention())
	return h, err
}

// message returns the protobuf JSON of a part of an archive, or nil.
func message(m proto.Message) (json.RawMessage, error) {
	if !m.ProtoReflect().IsValid() {
		return nil, nil
	}
	return protojson.Marshal(m)
}

// write writes all documents, each page after its sources. It returns how many were erased before their source was
// sent.
func (e *exporter) write(w *archive.Writer, page *nodev1.ExportPage) (erased int64, err error) {
	for {
		var lines []archive.Document
		for _, d := range page.GetDocuments() {
			there, err := e.source(w, d.GetSource())
			if err != nil {
				return erased, err
			}
			if !there {
				erased++
				continue
			}
			line, err := e.document(d)
			if err != nil {
				return erased, err
			}
			if line.Derived, err = e.derivedText(w, d.GetSource()); err != nil {
				return erased, err
			}
			lines = append(lines, line)
		}
		if err := w.Documents(lines); err != nil {
			return erased, err
		}
		if page.GetLast() {
			if err := e.feedback(w); err != nil {
				return erased, err
			}
			if err := e.tables(w); err != nil {
				return erased, err
			}
			return erased, e.testQuestions(w)
		}
		if page, err = e.page(); err != nil {
			return erased, err
		}
	}
}

// source writes a document's source unless the archive has it; false when it is erased.
func (e *exporter) source(w *archive.Writer, s *nodev1.SourceRef) (there bool, err error) {
	if s.GetBlob() == "" || w.Has(s.GetSha256()) {
		return true, nil
	}
	body, info, err := e.Blobs.OpenBlob(e.ctx, caller.FromContext(e.ctx).Principal.Tenant, s.GetBlob())
	if errors.Is(err, storeapi.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer func() { _ = body.Close() }()
	if err = w.Source(info.SHA256, info.Size, body); errors.Is(err, storeapi.ErrNotFound) {
		return false, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonDocumentState,
			"A document was erased while it was being exported. Start the export again.")
	}
	return true, err
}

// derivedText writes the text that services derived from a source, and returns its hash. It returns "" if there is
// none, or if it was replaced meanwhile. An import then derives it again.
func (e *exporter) derivedText(w *archive.Writer, s *nodev1.SourceRef) (sha string, err error) {
	if s.GetDerivedBlob() == "" {
		return "", nil
	}

	body, info, err := e.Blobs.OpenBlob(e.ctx, caller.FromContext(e.ctx).Principal.Tenant, s.GetDerivedBlob())
	if errors.Is(err, storeapi.ErrNotFound) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	_ = body.Close() // only its hash is needed here

	there, err := e.source(w, &nodev1.SourceRef{Blob: info.ID, Sha256: info.SHA256})
	if !there {
		return "", err
	}
	return info.SHA256, err
}

// isOmitted reports whether err means that an export goes without a section, because the caller may not read it or
// the knowledge base's node is of a release without it.
func isOmitted(err error) bool {
	return apierror.Is(err, apierror.ReasonPermission) || apierror.Is(err, apierror.ReasonAllDocumentsRequired) ||
		apierror.Is(err, apierror.ReasonUnknownOperation)
}
