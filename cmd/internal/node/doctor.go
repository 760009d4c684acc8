package node

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/cmd/internal/clusterops"
	"granary.dev/granary/cmd/internal/doctor"
	"granary.dev/granary/cmd/internal/storeops"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline/hub"
	"granary.dev/granary/internal/pipeline/parse"
	"granary.dev/granary/internal/pipeline/sandbox"
	"granary.dev/granary/internal/pipeline/transformer"
	"granary.dev/granary/internal/s3"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/embedded"
)

// CheckConfig is "granary doctor --config". data and dev stand for the flags of "granary serve", and file may be
// empty. It starts no node, and also returns the files for a support bundle.
func CheckConfig(ctx context.Context, file, data string, dev bool) ([]*v1.Finding, map[string][]byte) {
	complete := func(dev bool) (c Completed, err error) {
		var cfg Config
		if file != "" || !dev {
			if cfg, err = ReadFile(file); err != nil {
				return c, err
			}
		}
		cfg.Data = cmp.Or(data, cfg.Data)
		cfg.Dev = cfg.Dev || dev
		return CompleteForServe(cfg)
	}

	files := map[string][]byte{"build.txt": doctor.Build()}
	subject := cmp.Or(file, "the defaults of a development server")
	c, err := complete(dev)
	if err != nil {
		fix := "Correct the setting, see docs/reference/configuration.md, and check again."
		if _, devErr := complete(true); devErr == nil && file != "" {
			fix += ` If this file is for "granary serve --dev", check it with "granary doctor --dev".`
		}
		// Nothing else is checked or included, because an invalid configuration may have a secret in the wrong
		// setting.
		return doctor.Run(ctx, []doctor.Check{configurationCheck(subject, fix, err)}, c.redactor()), files
	}

	var isFull func(string) bool
	if !c.isCluster() {
		isFull = embedded.IsFull
	}
	store := doctor.NewStore(c.database, c.Data)
	checks := slices.Concat(
		[]doctor.Check{configurationCheck(subject, "", nil), doctor.Disk("disk", c.Data, isFull)},
		c.checks(store, true),
		c.checksBeforeStart(store),
	)
	files["config.yaml"] = c.redactor().YAML(c.Config)
	return doctor.Run(ctx, checks, c.redactor()), files
}

// configurationCheck reports each line of err, which may be nil.
func configurationCheck(subject, fix string, err error) doctor.Check {
	return doctor.Check{Name: "configuration", Subject: subject, Run: func(_ context.Context, r *doctor.Report) {
		if err == nil {
			return
		}
		for line := range strings.SplitSeq(err.Error(), "\n") {
			r.Errorf(fix, "%s", strings.TrimPrefix(line, ErrConfig.Error()+": "))
		}
	}}
}

// checks returns the checks that are the same before a start and on a running node.
func (c *Completed) checks(store *doctor.Store, loadModels bool) (out []doctor.Check) {
	add := func(applies bool, check doctor.Check) {
		if applies {
			out = append(out, check)
		}
	}
	backupBucket, backupPrefix, inBucket := s3.ParseURL(c.Backup.Directory)
	_, modelErr := c.modelCache().FindRevision(c.wantedModel(), c.Embedding.Revision)
	modelIsOptional := errors.Is(modelErr, hub.ErrNotFound) && (c.Embedding.Provider == autoProvider || c.PullModel)
	add(c.isCluster(), doctor.Database(store))
	out = append(out, doctor.Revival(store))
	add(inBucket, bucketCheck(c.newBackupClient, "backups", backupBucket, backupPrefix))
	add(!inBucket && c.Backup.Directory != "", doctor.Disk("backups", c.Backup.Directory, nil))
	add(!inBucket && c.schedulesBackups(), doctor.BackupFolder(c.Backup.Directory, c.Data))
	add(len(c.Redis.Addresses) > 0, doctor.Redis(c.redis))
	add(c.Qdrant.URL != "", doctor.Qdrant(c.qdrant))
	add(c.Embedding.isService(), doctor.Embedding(c.embedderConfig()))
	add(
		c.wantedModel() != "" && !modelIsOptional,
		doctor.LocalModel(c.modelCache(), c.wantedModel(), c.Embedding.Revision, transformer.Embedder, loadModels),
	)
	add(
		c.Rerank.Provider == localReranker,
		doctor.LocalModel(c.modelCache(), c.Rerank.Model, "", transformer.CrossEncoder, loadModels),
	)
	add(c.Rerank.Provider != localReranker && c.Rerank.Provider != "", doctor.Reranking(c.rerankerConfig()))
	add(c.Answers.Provider != "" && c.hasRole(clusterops.RoleGateway), doctor.LLM(c.llmConfig()))
	add(c.OCR.Provider != ocrNone && c.processesDocuments(), doctor.OCR(c.openOwnRecognizer))
	add(c.Transcription.URL != "" && c.hasRole(clusterops.RoleHost), doctor.Transcription(c.openOwnTranscriber))
	add(c.TLS.CertFile != "", doctor.Certificate(c.TLS.CertFile, c.TLS.KeyFile, ""))
	add(c.Cluster.CertFile != "", doctor.Certificate(c.Cluster.CertFile, c.Cluster.KeyFile, c.Cluster.CAFile))
	for _, issuer := range c.Auth.Issuers {
		add(c.hasRole(clusterops.RoleGateway), doctor.Issuer(issuer))
	}
	return out
}

func bucketCheck(newClient newClientFunc, name, bucket, prefix string) doctor.Check {
	return doctor.Bucket(name, "s3://"+bucket, func() (*s3.Client, error) {
		return newClient(s3.Config{Bucket: bucket, Prefix: prefix})
	})
}

// newOwnSandbox returns a sandbox for one check, so that it does not wait behind documents.
func (c *Completed) newOwnSandbox() (*sandbox.Pool, error) {
	return sandbox.NewPool(sandbox.Config{
		Size:        1,
		MemoryBytes: c.Parse.MemoryBytes,
		Logger:      slog.New(slog.DiscardHandler),
	})
}

func (c *Completed) openOwnRecognizer() (parse.Recognizer, func(), error) {
	pool, err := c.newOwnSandbox()
	if err != nil {
		return nil, nil, err
	}
	recognizer, closeIt, err := c.openRecognizer(pool)
	if err != nil {
		return nil, nil, errors.Join(err, pool.Close())
	}
	return recognizer, func() { closeIt(); _ = pool.Close() }, nil
}

// redactor lists the secrets that a service could quote in an error.
func (c *Completed) redactor() doctor.Redactor { return c.secrets.Values() }

// diagnostics connects a running node to package doctor.
type diagnostics struct{ n *Node }

func (d diagnostics) service() *doctor.Service {
	n := d.n
	return &doctor.Service{
		Self:     n.cfg.Node,
		Shared:   n.cfg.isCluster(),
		IsDev:    n.cfg.Dev,
		Cluster:  n.clusterOps,
		Tenants:  storeops.Tenants{Store: n.store},
		Redactor: n.cfg.redactor(),
		Versions: d.versions,
		Ask:      n.cluster.DiagnoseOn,
		Quotas:   d.quotas,
		Outdated: d.countOutdated,

		CheckProvider: n.checkIdentityProvider,
	}
}

func (d diagnostics) serve(ctx context.Context, req *nodev1.DiagnoseNode) *nodev1.NodeDiagnosis {
	n := d.n
	node := doctor.Node{
		Checks:   d.checks,
		Backups:  d.viewBackups,
		Config:   n.cfg.Config,
		Redactor: n.cfg.redactor(),
		Errors:   n.inherited.errors,
		Metrics:  n.metrics.WriteText,
	}
	return node.Serve(ctx, req)
}

func (d diagnostics) checks() []doctor.Check {
	n := d.n
	var isFull func(string) bool
	if n.isDiskFull != nil {
		isFull = func(string) bool { return n.isDiskFull() }
	}

	store := doctor.NewStore(n.cfg.database, n.cfg.Data)
	out := append(n.cfg.checks(store, false),
		doctor.Disk("disk", n.cfg.Data, isFull),
		doctor.BucketStatus(cmp.Or(n.bucket.Location, "not configured"), n.bucket.Check),
	)
	if n.cfg.Encryption.MasterKeyFile != "" { // the file may have changed since the start
		out = append(out, doctor.MasterKey(store, n.cfg.masterSource()))
	}
	if n.qdrant != nil {
		out = append(out, doctor.LostVectors(n.qdrant))
	}
	if n.audit != nil {
		out = append(out, doctor.AuditLog(n.audit.Ready))
	}
	if schedule := n.schedule.Load(); schedule != nil {
		out = append(out, doctor.BackupAge(schedule, n.ledgers.Load()))
	}
	for _, peer := range n.clusterOps.RunningPeers() {
		if !peer.Self {
			out = append(out, doctor.Peer(peer.Name, peer.GossipAddress, func(ctx context.Context) error {
				_, err := n.cluster.Describe(ctx, peer.Name)
				return err
			}))
		}
	}
	return out
}

func (d diagnostics) viewBackups(ctx context.Context) *nodev1.BackupView {
	view := &nodev1.BackupView{External: d.n.cfg.hasExternalBackups}
	if d.n.cfg.schedulesBackups() {
		view.Directory = d.n.cfg.Backup.Directory
	}

	// Another check reports a directory that cannot be read.
	if schedule := d.n.schedule.Load(); schedule != nil {
		newest, err := schedule.PeekNewest(ctx)
		view.Listed = err == nil
		if !newest.IsZero() {
			view.Newest = timestamppb.New(newest)
		}
	}
	return view
}

func (d diagnostics) versions() map[string]string {
	out := make(map[string]string)
	for _, peer := range d.n.clusterOps.RunningPeers() {
		out[peer.Name] = cmp.Or(peer.Version, "unknown")
	}
	return out
}

func (d diagnostics) quotas(ctx context.Context, tenant string) ([]*v1.Quota, error) {
	message, err := d.n.asker.Ask(ctx, grain.KindTenant, tenant, tenant, &nodev1.TenantCall{
		Header:    caller.SystemHeader(tenant),
		Operation: &nodev1.TenantCall_GetUsage{GetUsage: &v1.GetUsageRequest{}},
	})
	reply, _ := message.(*nodev1.TenantReply)
	if e := reply.GetError(); e != nil {
		err = &apierror.Error{Reason: e.GetReason()}
	}
	return reply.GetUsage().GetQuotas(), err
}

func (d diagnostics) countOutdated(ctx context.Context, tenant string) (map[string]int64, error) {
	if !d.n.allows(kb.FeatureRereads) {
		return nil, kb.UpgradeUnfinished()
	}

	// Each knowledge base has one quota, and reading its usage does not postpone its expiry.
	quotas, err := d.quotas(ctx, tenant)
	counts := make(map[string]int64)
	for _, q := range quotas {
		_, id, isOfKB := strings.Cut(q.GetKnowledgeBase(), "/")
		if !isOfKB {
			continue
		}

		message, askErr := d.n.asker.Ask(ctx, grain.KindKB, tenant, id, &nodev1.KnowledgeBaseCall{
			Header:    caller.SystemHeader(tenant),
			Operation: &nodev1.KnowledgeBaseCall_GetUse{GetUse: &nodev1.GetUse{CountOutdated: true}},
		})
		err = cmp.Or(err, askErr)

		reply, _ := message.(*nodev1.KnowledgeBaseReply)
		if n := reply.GetUse().GetOutdatedDocuments(); n > 0 {
			counts[id] = n
		}
	}
	return counts, err
}
