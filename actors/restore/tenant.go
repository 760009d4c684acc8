package restore

import (
	"context"
	"errors"
	"io"
	"math"
	"slices"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newJob(cfg Config) *job {
	return &job{
		Config:      cfg,
		id:          uuid.NewString(),
		result:      &granaryv1.RestoreBackupResponse{Tenant: "tenants/" + cfg.Header.GetTenant()},
		erased:      make(map[string]time.Time),
		oldReceipts: make(map[string]bool),
		positions:   make(map[storeapi.Identity]int64),
		addedFiles:  make(map[string]bool),
	}
}

// Tenant restores a tenant with its files and knowledge bases. The target tenant must be empty. If
// a step fails, the completed ones remain, and the error says how to continue.
func Tenant(ctx context.Context, cfg Config) (*granaryv1.RestoreBackupResponse, error) {
	j := newJob(cfg)
	source, err := j.readTenant(ctx, j.From)
	if err != nil {
		return nil, err
	}
	if err := j.keepRevoked(ctx, source); err != nil {
		return nil, err
	}
	if err := j.restoreSettings(ctx, source); err != nil {
		return nil, err
	}
	err = j.restoreFiles(ctx)
	entries, _ := source.List("", math.MaxInt)
	for i := 0; err == nil && i < len(entries); i++ {
		err = j.restoreUnlessDeleted(ctx, entries[i].ID)
	}

	// Also after a failure, because the knowledge bases that are complete remain.
	j.repeatLateDeletions(ctx)
	if err != nil {
		return nil, j.explainPartial(err, len(entries))
	}
	return j.finish(), nil
}

// restoreUnlessDeleted restores one of the tenant's knowledge bases.
func (j *job) restoreUnlessDeleted(ctx context.Context, id string) error {
	source, err := j.readKnowledgeBase(ctx, j.From, id)
	if source == nil {
		return err
	}
	if _, err := j.followKnowledgeBase(ctx, id); err != nil {
		return err
	}
	if j.staysErased(wire.KBName(id), source.CreatedAt()) {
		return nil
	}
	return j.restoreKnowledgeBase(ctx, source, id)
}

func (j *job) explainPartial(err error, total int) error {
	cause, ok := errors.AsType[*apierror.Error](err)
	if !ok {
		cause = apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable, "%v", err)
	}
	return apierror.Errorf(
		cause.Code,
		cause.Reason,
		"The restore stopped after the tenant's settings and %d of %d knowledge bases. "+
			"Restore the others one by one, or erase the tenant and start again. Cause: %s",
		len(j.result.GetKnowledgeBases()),
		total,
		cause.Message,
	)
}

func (j *job) readTenant(ctx context.Context, store Store) (*tenant.Tenant, error) {
	t := tenant.New(j.SourceTenant, j.DefaultTier)
	err := fold(
		ctx,
		store,
		storeapi.Identity{Kind: grain.KindTenant, Tenant: j.SourceTenant, ID: j.SourceTenant},
		func(snapshot []byte) (err error) {
			t, err = tenant.Restore(j.SourceTenant, j.DefaultTier, snapshot)
			return err
		},
		func(e storeapi.Event, event kb.Event) error { return t.Apply(e.Seq, event) },
	)
	if err == nil && (!t.Known() || t.State() == tenant.StatePurging) {
		err = apierror.Errorf(apierror.CodeNotFound, apierror.ReasonTenantNotFound, "The backup has no tenant %q.",
			j.SourceTenant).With("tenant", j.SourceTenant)
	}
	return t, err
}

func (j *job) restoreSettings(ctx context.Context, source *tenant.Tenant) error {
	state, err := source.Freeze()()
	if err != nil {
		return err
	}
	request := &nodev1.RestoreTenant{State: state}
	keys, _ := source.Keys("", math.MaxInt)
	for _, k := range keys {
		if j.AcceptsKey(k.ID) {
			request.KeyIds = append(request.KeyIds, k.ID)
		}
	}
	if n := len(keys) - len(request.GetKeyIds()); n > 0 {
		j.warn("API keys not restored: %d. A key works only for its original tenant name and cluster; create new ones.",
			n)
	}
	if slices.ContainsFunc(source.Webhooks(), func(w tenant.Webhook) bool { return w.Disabled == "" }) {
		j.warn(
			"The tenant's webhooks are disabled. Rotate their secrets if the tenant name or the cluster has changed, then enable them.",
		)
	}
	if source.State() == tenant.StateSuspended || source.SuspendReason() != "" {
		j.warn("The tenant is suspended, as it was in the backup.")
	}
	_, err = j.askTenant(
		ctx,
		"tenant",
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_RestoreTenant{RestoreTenant: request}},
	)
	return err
}

func (j *job) restoreFiles(ctx context.Context) error {
	for after := ""; ; {
		rows, err := j.From.ListFiles(ctx, j.SourceTenant, storeapi.FileQuery{After: after, Limit: pageSize})
		if err != nil || len(rows) == 0 {
			return err
		}
		if err := inParallel(ctx, rows, j.restoreFile); err != nil {
			return err
		}
		after = rows[len(rows)-1].ID
	}
}

// restoreFile adds a file to the target tenant, unless it is there.
func (j *job) restoreFile(ctx context.Context, row storeapi.File) error {
	if existing, err := j.To.Files(ctx, j.tenant(), []string{row.ID}); err != nil || len(existing) > 0 {
		return err
	}
	f, err := tenant.ReadFile(row.Data)
	if err != nil || j.staysErased("files/"+f.ID, f.Created) {
		return err
	}
	blob, err := j.copyBlob(ctx, f.Blob)
	if err != nil {
		return err
	}
	spec := &granaryv1.FileSpec{DisplayName: f.Name, Purpose: f.Purpose, MediaType: f.MediaType}
	if !f.ExpireAt.IsZero() {
		spec.Expiration = &granaryv1.FileSpec_ExpireTime{ExpireTime: wire.Timestamp(f.ExpireAt)}
	}
	_, err = j.askTenant(
		ctx,
		"file/"+f.ID,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_AddFile{AddFile: &nodev1.AddFile{
			Spec:     spec,
			Source:   &nodev1.SourceRef{Blob: blob, SizeBytes: f.Size, Sha256: f.SHA256},
			Archived: &granaryv1.File{Name: "files/" + f.ID, CreateTime: wire.Timestamp(f.Created), Creator: f.By},
		}}},
	)
	if err != nil {
		return err
	}

	j.mu.Lock()
	defer j.mu.Unlock()
	j.addedFiles[f.ID] = true
	return nil
}

// copyBlob returns the id of the copy. It is garbage-collected unless a grain claims it.
func (j *job) copyBlob(ctx context.Context, id string) (string, error) {
	r, _, err := j.From.OpenBlob(ctx, j.SourceTenant, id)
	if err != nil {
		return "", err
	}
	defer func() { _ = r.Close() }() // read-only
	w, err := j.To.CreateBlob(ctx, j.tenant())
	if err != nil {
		return "", err
	}
	defer w.Abort()
	if _, err := io.Copy(w, r); err != nil {
		return "", err
	}
	info, err := w.Commit(ctx)
	return info.ID, err
}
