package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/backup"
	"granary.dev/granary/storage/sealed"
)

// restorePart restores a tenant or knowledge base into a running server.
func restorePart(ctx context.Context, s *cmdutil.Session, out *output.Printer, o *restoreOptions) error {
	if o.store != "" {
		return cmdutil.Usagef("--tenant and --kb restore into a running server; name it with --server, not --store")
	}

	summary, err := verifyFile(ctx, out, o.file, o.keys)
	if err != nil {
		return err
	}

	spec, err := o.spec(summary)
	if err != nil {
		return err
	}

	var rewrap backup.Rewrap
	if spec.MasterKey, rewrap, err = oneTimeKey(ctx, o.keys); err != nil {
		return err
	}

	var res *granaryv1.RestoreBackupResponse
	err = o.file.read(ctx, out, "uploading", func(r *backup.Reader) (err error) {
		r.Expect(summary)
		res, err = upload(
			ctx,
			s,
			&granaryv1.RestoreBackupRequest{Part: &granaryv1.RestoreBackupRequest_Spec{Spec: spec}},
			func(w io.Writer) error { return backup.ExtractTenant(w, r, spec.GetSourceTenant(), rewrap) },
		)
		return err
	})
	return out.Show(res, err, func() { printRestoredPart(out, res, o.kb == "") })
}

// spec resolves --tenant, --kb and --as against the contents of the backup.
func (o *restoreOptions) spec(summary *backup.Summary) (*granaryv1.RestoreBackupSpec, error) {
	tenant, name := resource.TenantID(o.tenant), resource.KBID(o.kb)
	var found []string
	for _, t := range summary.Tenants {
		if (tenant == "" || t.ID == tenant) && (name == "" || slices.Contains(t.KnowledgeBases, name)) {
			found = append(found, t.ID)
		}
	}

	hint := []string{"list its contents with: granary backup verify " + o.file.name}
	switch {
	case len(found) > 1:
		return nil, cmdutil.Usagef("%d tenants in the backup have a knowledge base %q; choose one with --tenant",
			len(found), name)
	case len(found) == 0 && name == "":
		return nil, &cmdutil.Failure{
			Reason:  apierror.ReasonTenantNotFound,
			Message: fmt.Sprintf("the backup has no tenant %q", tenant),
			Notes:   hint,
		}
	case len(found) == 0:
		return nil, &cmdutil.Failure{
			Reason:  apierror.ReasonKnowledgeBaseNotFound,
			Notes:   hint,
			Message: fmt.Sprintf("the backup has no knowledge base %q", strings.TrimPrefix(tenant+"/"+name, "/")),
		}
	}

	spec := &granaryv1.RestoreBackupSpec{SourceTenant: found[0], SourceKnowledgeBase: name, BringBack: o.bringBack}
	switch first, second, both := strings.Cut(o.as, "/"); {
	case name == "":
		spec.Tenant = resource.TenantID(o.as)
	case both:
		spec.Tenant, spec.KnowledgeBase = first, second
	default:
		spec.KnowledgeBase = o.as
	}

	return spec, nil
}

// oneTimeKey returns a new master key and a function that rewraps a backup's keys with it, so that the real master key
// never leaves this machine. Without keys, it returns neither.
func oneTimeKey(ctx context.Context, keys *sealed.BackupKeyring) (string, backup.Rewrap, error) {
	if keys == nil {
		return "", nil, nil
	}
	text, oneTime, err := newOneTimeMaster()
	return text, rewrapWith(ctx, keys, oneTime), err
}

func newOneTimeMaster() (string, *sealed.Master, error) {
	text, err := sealed.NewMasterKey()
	if err != nil {
		return "", nil, err
	}
	master, err := sealed.FixedMaster(text)
	return string(text), master, err
}

func rewrapWith(ctx context.Context, keys *sealed.BackupKeyring, to *sealed.Master) backup.Rewrap {
	return func(record storeapi.KeyRecord) (storeapi.KeyRecord, error) { return keys.Rewrap(ctx, record, to) }
}

// upload sends the first message, and then the part of a backup that extract writes.
func upload(
	ctx context.Context,
	s *cmdutil.Session,
	first *granaryv1.RestoreBackupRequest,
	extract func(io.Writer) error,
) (*granaryv1.RestoreBackupResponse, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := s.Backups.RestoreBackup(ctx)
	if err != nil {
		return nil, err
	}

	send := func(data []byte) error {
		return stream.Send(&granaryv1.RestoreBackupRequest{Part: &granaryv1.RestoreBackupRequest_Data{Data: data}})
	}
	if stream.Send(first) == nil {
		if err := extract(messageWriter(send)); err != nil && !errors.Is(err, errStreamClosed) {
			return nil, err
		}
	}

	return stream.CloseAndReceive()
}

// errStreamClosed means that the server accepts no more messages. Its response contains the reason.
var errStreamClosed = errors.New("the server closed the stream")

// messageWriter is an io.Writer that splits its input into the messages of a stream.
type messageWriter func([]byte) error

func (send messageWriter) Write(p []byte) (int, error) {
	for piece := range slices.Chunk(p, cmdutil.ArchivePartSize) {
		if send(piece) != nil {
			return 0, errStreamClosed
		}
	}
	return len(p), nil
}

func printRestoredPart(o *output.Printer, res *granaryv1.RestoreBackupResponse, wholeTenant bool) {
	tenant := resource.TenantID(res.GetTenant())
	for _, k := range res.GetKnowledgeBases() {
		o.Printf("restored knowledge base %s/%s: %d documents, %d chunks\n",
			tenant, resource.KBID(k.GetName()), k.GetDocuments(), k.GetChunks())
	}
	if wholeTenant {
		o.Printf("restored tenant %s\n", tenant)
	}
	for _, name := range res.GetWithheld() {
		outcome := "stays erased or revoked"
		if strings.HasPrefix(name, "groups/") { // it may only have gained members
			outcome = "keeps its present members"
		}
		o.Printf("%s: %s\n", outcome, output.OneLine(name))
	}
	for _, warning := range res.GetWarnings() {
		o.Notef("%s", output.Sanitize(warning))
	}
}
