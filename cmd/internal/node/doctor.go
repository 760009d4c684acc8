package node

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"slices"
	"strings"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/cmd/internal/clusterops"
	"granary.dev/granary/cmd/internal/doctor"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/pipeline/hub"
	"granary.dev/granary/internal/pipeline/parse"
	"granary.dev/granary/internal/pipeline/sandbox"
	"granary.dev/granary/internal/s3"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/sealed"
)

// CheckConfig is "granary doctor --config". It starts no node, and also returns the files for a support bundle.
func CheckConfig(ctx context.Context, file string) ([]*v1.Finding, map[string][]byte) {
	files := map[string][]byte{"build.txt": doctor.Build()}
	var c Completed
	cfg, err := ReadFile(file)
	setDefault(&cfg.ModelsDir, hub.DefaultDir(os.Getenv))
	if err == nil {
		c, err = cfg.Complete()
	}
	checks := []doctor.Check{{Name: "configuration", Subject: file, Run: func(_ context.Context, r *doctor.Report) {
		if err == nil {
			return
		}
		for line := range strings.SplitSeq(err.Error(), "\n") {
			r.Errorf("Correct the setting, see docs/reference/configuration.md, and check again.",
				"%s", strings.TrimPrefix(line, ErrConfig.Error()+": "))
		}
	}}}
	if err == nil { // an invalid configuration may have a secret in the wrong setting
		checks = slices.Concat(checks, c.checks(true), c.checksBeforeStart())
		files["config.yaml"] = c.redactor().YAML(c.Config)
	}
	return doctor.Run(ctx, checks, c.redactor()), files
}

// checks returns the checks that need only the configuration.
func (c *Completed) checks(loadModels bool) (out []doctor.Check) {
	add := func(applies bool, check doctor.Check) {
		if applies {
			out = append(out, check)
		}
	}
	backupBucket, backupPrefix, inBucket := s3.ParseURL(c.Backup.Directory)
	_, modelErr := c.modelCache().Find(c.wantedModel())
	modelIsOptional := errors.Is(modelErr, hub.ErrNotFound) && (c.Embedding.Provider == autoProvider || c.PullModel)
	add(true, doctor.Disk("disk", c.Data))
	add(c.isCluster(), doctor.Database(c.Store))
	add(inBucket, c.bucketCheck("backups", backupBucket, backupPrefix))
	add(!inBucket && c.Backup.Directory != "", doctor.Disk("backups", c.Backup.Directory))
	add(len(c.Redis.Addresses) > 0, doctor.Redis(c.Redis.clientConfig))
	add(c.Qdrant.URL != "", doctor.Qdrant(c.qdrant))
	add(c.Embedding.isService(), doctor.Embedding(c.embedderConfig()))
	add(c.wantedModel() != "" && !modelIsOptional, doctor.LocalModel(c.modelCache(), c.wantedModel(), loadModels))
	add(c.Rerank.Provider == localReranker, doctor.LocalModel(c.modelCache(), c.Rerank.Model, loadModels))
	add(c.Rerank.Provider != localReranker && c.Rerank.Provider != "", doctor.Reranking(c.rerankerConfig()))
	add(c.Answers.Provider != "" && c.hasRole(clusterops.RoleGateway), doctor.LLM(c.llmConfig()))
	add(c.OCR.Provider != ocrNone && c.hasRole(clusterops.RoleHost), doctor.OCR(c.openOwnRecognizer))
	add(c.TLS.CertFile != "", doctor.Certificate(c.TLS.CertFile, c.TLS.KeyFile, ""))
	add(c.Cluster.CertFile != "", doctor.Certificate(c.Cluster.CertFile, c.Cluster.KeyFile, c.Cluster.CAFile))
	add(
		c.Encryption.MasterKeyFile != "",
		doctor.Probe(
			"keys",
			"master key",
			"Restore encryption.master_key_file from your copy of the key.",
			func(ctx context.Context) error {
				_, err := sealed.OpenMaster(ctx, masterKeyFile(c.Encryption.MasterKeyFile))
				return err
			},
		),
	)
	for _, issuer := range c.Auth.Issuers {
		add(c.hasRole(clusterops.RoleGateway), doctor.Issuer(issuer))
	}
	return out
}

// checksBeforeStart returns the checks for which a running node has better ones.
func (c *Completed) checksBeforeStart() (out []doctor.Check) {
	if c.Bucket.Name != "" {
		out = append(out, c.bucketCheck("bucket", c.Bucket.Name, c.Bucket.Prefix))
	}
	if c.hasRole(clusterops.RoleGateway) {
		out = append(out, doctor.Listen("listen", c.Listen))
	}
	if c.Metrics.Listen != noMetrics {
		out = append(out, doctor.Listen("metrics.listen", c.Metrics.Listen))
	}
	if c.isCluster() {
		out = append(
			out,
			doctor.Listen("cluster.actors", c.Cluster.Actors),
			doctor.Listen("cluster.gossip", c.Cluster.Gossip),
		)
	}
	for _, seed := range c.Cluster.Join {
		if seed != c.Cluster.Gossip {
			out = append(out, doctor.Seed(seed))
		}
	}
	return out
}

func (c *Completed) bucketCheck(name, bucket, prefix string) doctor.Check {
	return doctor.Bucket(name, "s3://"+bucket, func() (*s3.Client, error) {
		return c.Bucket.newClient(s3.Config{Bucket: bucket, Prefix: prefix})
	})
}

// openOwnRecognizer uses a sandbox of its own, so that it does not wait behind documents.
func (c *Completed) openOwnRecognizer() (parse.Recognizer, func(), error) {
	pool, err := sandbox.NewPool(sandbox.Config{
		Size:        1,
		MemoryBytes: c.Parse.MemoryBytes,
		Logger:      slog.New(slog.DiscardHandler),
	})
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
func (c *Completed) redactor() doctor.Redactor {
	bucket, _ := c.Bucket.credentials()
	redis, _ := readSecret("", c.Redis.PasswordFile, redisPasswordEnv)
	return doctor.Redactor{
		c.apiKey,
		c.rerankKey,
		c.ocrKey,
		c.answerKey,
		c.qdrant.APIKey,
		bucket.AccessKeyID,
		bucket.SecretAccessKey,
		redis,
	}
}

// diagnostics connects a running node to package doctor.
type diagnostics struct{ n *Node }

func (d diagnostics) service() *doctor.Service {
	n := d.n
	return &doctor.Service{
		Self:     n.cfg.Node,
		Shared:   n.cfg.isCluster(),
		Cluster:  n.clusterOps,
		Tenants:  tenantList{n.store},
		Redactor: n.cfg.redactor(),
		Versions: d.versions,
		Ask:      n.cluster.DiagnoseOn,
		Quotas:   d.quotas,
	}
}

func (d diagnostics) serve(ctx context.Context, req *nodev1.DiagnoseNode) *nodev1.NodeDiagnosis {
	n := d.n
	node := doctor.Node{
		Checks:   d.checks,
		Config:   n.cfg.Config,
		Redactor: n.cfg.redactor(),
		Errors:   n.inherited.errors,
		Metrics:  n.metrics.WriteText,
	}
	return node.Serve(ctx, req)
}

func (d diagnostics) checks() []doctor.Check {
	n := d.n
	out := append(n.cfg.checks(false), doctor.BucketStatus(cmp.Or(n.bucket.Location, "not configured"), n.bucket.Check))
	if schedule := n.schedule.Load(); schedule != nil {
		out = append(out, doctor.BackupAge(schedule))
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
