package kbgrain

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/offload"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/tenant"
	"granary.dev/granary/internal/pipeline/embed"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// settingsTTL is how long cached tenant settings are used without a refresh. The tenant pushes every
	// change, so this only bounds the effect of a lost message.
	settingsTTL = time.Minute
	// inactiveTTL is how long writes are refused on the cached knowledge that the tenant is not active. The
	// tenant may have been resumed or recreated.
	inactiveTTL = time.Second
	// settingsRetry is the delay after a failed fetch.
	settingsRetry = time.Second
)

// tenantSettings caches the tenant's settings and resolves the configuration layers. Methods that read the
// settings require them to be loaded, unless they say otherwise.
type tenantSettings struct {
	part
	notifier *notifier
	profile  *offload.Profile

	current  *cachedSettings // nil until loaded
	fetching bool
	waiting  []func(error)

	addresses cachedHandovers
}

// cachedSettings is one version of the tenant's settings.
type cachedSettings struct {
	version     int64
	revision    int64 // of the tenant's journal
	config      settings.Config
	limits      settings.Limits
	webhooks    []tenant.WebhookFilter
	state       tenant.State
	periodCount int32
	receivedAt  time.Time
}

// settingsMsg is the result of a fetch.
type settingsMsg struct {
	settings *nodev1.TenantSettings
	err      error
}

func (s *tenantSettings) idle() bool                       { return !s.fetching && len(s.waiting) == 0 }
func (s *tenantSettings) isLoaded() bool                   { return s.current != nil }
func (s *tenantSettings) version() int64                   { return s.current.version }
func (s *tenantSettings) limits() settings.Limits          { return s.current.limits }
func (s *tenantSettings) webhooks() []tenant.WebhookFilter { return s.current.webhooks }
func (s *tenantSettings) age() time.Duration               { return s.cfg.Now().Sub(s.current.receivedAt) }

// maxRuns returns how many documents the knowledge base may process at a time.
func (s *tenantSettings) maxRuns() int {
	return min(s.cfg.ChildrenPerKB+s.profile.ExtraRuns(), max(1, int(s.current.limits.ConcurrentProcessing)))
}

// whenLoaded calls f once the settings are known, or with an error if they cannot be fetched. Expired settings
// are used while they are refreshed.
func (s *tenantSettings) whenLoaded(f func(error)) {
	if s.current == nil {
		s.waiting = append(s.waiting, f)
		s.fetch()
		return
	}
	if s.age() > settingsTTL {
		s.fetch()
	}
	f(nil)
}

// pollActive reports whether the tenant is known to be active. Otherwise it fetches missing or expired
// settings, in case the news of a resumption was lost. The grain is woken when they arrive.
func (s *tenantSettings) pollActive() bool {
	if s.current != nil && s.current.state <= tenant.StateActive {
		return true
	}
	if s.current == nil || s.age() > settingsTTL {
		s.fetch()
	}
	return false
}

// checkState refuses a client's write while the tenant is not active. The gateway may not know that yet.
func (s *tenantSettings) checkState(m *nodev1.KnowledgeBaseCall) error {
	if m.GetHeader().GetInternal() {
		return nil
	}
	return s.current.state.Admits()
}

// recheckState calls f, after a refresh if the cached state would refuse the call and is older than inactiveTTL.
// It also waits for the handovers that the knowledge base lacks.
func (s *tenantSettings) recheckState(m *nodev1.KnowledgeBaseCall, f func(error)) {
	if known := max(m.GetHeader().GetReader().GetPeriodCount(), s.current.periodCount); known > s.addresses.count {
		s.awaitHandovers(known, handoverFetches, f)
		return
	}

	if s.checkState(m) == nil || s.age() < inactiveTTL {
		f(nil)
		return
	}
	s.waiting = append(s.waiting, f)
	s.fetch()
}

// fetch asks the tenant for its settings and subscribes to changes, unless a fetch is in progress.
func (s *tenantSettings) fetch() {
	if s.fetching {
		return
	}
	s.fetching = true

	get := &nodev1.GetSettings{Subscriber: s.ID().ID, WithPeriods: s.addresses.isWanted}
	s.addresses.isWanted = false
	go func() {
		r, err := s.askTenant(&nodev1.TenantCall{Operation: &nodev1.TenantCall_GetSettings{GetSettings: get}})
		s.Tell(&settingsMsg{settings: r.GetSettings(), err: err})
	}()
}

func (s *tenantSettings) receive(m *settingsMsg) {
	s.fetching = false
	if m.err == nil {
		s.addresses.update(m.settings)

		var known []tenant.WebhookFilter
		if s.current != nil {
			known = s.current.webhooks
		}
		s.set(m.settings)
		s.notifier.reviewSkipped(known)
	} else {
		s.Log().Warn("failed to read the tenant's settings", "error", m.err)
	}
	if s.current == nil {
		grain.NotifyAll(&s.waiting, settingsUnavailable())
		s.tasks.wakeAt(s.cfg.Now().Add(settingsRetry)) // an immediate wake-up would fetch in a busy loop
		return
	}
	grain.NotifyAll(&s.waiting, nil)
	s.Tell(&wakeMsg{})
}

// settingsUnavailable is the error of calls that wait for the settings, which they do before they decide anything.
func settingsUnavailable() error {
	return grain.OutageError("the tenant's settings cannot be read; try again")
}

// set stores settings, unless newer ones are cached.
func (s *tenantSettings) set(in *nodev1.TenantSettings) {
	if s.current != nil && s.current.revision > in.GetRevision() {
		return
	}
	s.current = &cachedSettings{
		version:     in.GetVersion(),
		revision:    in.GetRevision(),
		state:       tenant.State(in.GetState()),
		config:      wire.ConfigOf(in.GetDefaultConfig()),
		limits:      wire.LimitsOf(in.GetLimits()),
		periodCount: in.GetPeriodCount(),
		receivedAt:  s.cfg.Now(),
	}
	for _, w := range in.GetWebhooks() {
		s.current.webhooks = append(s.current.webhooks, tenant.WebhookFilter{
			EventTypes:     w.GetEventTypes(),
			KnowledgeBases: w.GetKnowledgeBases(),
		})
	}
}

// defaultModel returns the tenant's default embedding model. It is nil if there is none or the settings are not loaded.
func (s *tenantSettings) defaultModel() *string {
	if s.current == nil {
		return nil
	}
	return s.current.config.Embedding.Model
}

// resolve lays a knowledge base's and a call's configuration over the tenant's and the built-in one.
func (s *tenantSettings) resolve(own, call settings.Config) settings.Effective {
	return settings.Resolve(s.cfg.Models.BuiltInConfig(), s.current.config, own, call)
}

// initialModel returns the embedding model for a new knowledge base with this configuration.
func (s *tenantSettings) initialModel(own settings.Config) string {
	if m := s.resolve(own, settings.Config{}).Model; s.cfg.Models.Offers(m) {
		return s.cfg.Models.Named(m).Name()
	}
	return s.cfg.Models.Initial().Name()
}

// effective returns the settings for a call to this knowledge base.
func (s *tenantSettings) effective(call settings.Config) settings.Effective {
	return s.resolver()(call)
}

// resolver captures the current configuration layers in a function that is safe on any goroutine. The result
// always has the serving model: the tenant's default is for new knowledge bases only.
func (s *tenantSettings) resolver() func(call settings.Config) settings.Effective {
	model, tenant, own := s.servingModel(), s.current.config, s.kb.Config()
	for _, layer := range []*settings.Config{&tenant, &own} {
		switch m := layer.Embedding.Model; {
		case m == nil:
		case embed.NamesModel(*m, model):
			layer.Embedding.Model = &model
		default:
			layer.Embedding.Model = nil // another model in the knowledge base's own layer is still being built
		}
	}
	return func(call settings.Config) settings.Effective {
		return settings.Resolve(settings.BuiltIn(model), tenant, own, call)
	}
}

// defaults returns what the knowledge base would get without settings of its own. Its model stays in any case.
func (s *tenantSettings) defaults() settings.Config {
	var own settings.Config
	own.Embedding.Model = new(s.servingModel())

	out := s.resolve(own, settings.Config{}).FitModeToModel().Config()
	out.Figures, _ = settings.ResolveFigures(s.current.config.Figures, own.Figures)
	out.Vision, _ = settings.ResolveVision(s.current.config.Vision, own.Vision)
	return out
}

// checkConfig validates a configuration, by itself and combined with the other layers.
func (s *tenantSettings) checkConfig(own, call settings.Config) error {
	if m := own.Embedding.Model; m != nil && settings.IsExternalModel(*m) && *m != s.kb.Model() {
		switch {
		case !s.cfg.Allows(kb.FeatureExternalModels):
			return kb.UpgradeUnfinished()
		case s.kb.Documents.Len() > 0:
			return kb.ConfigError([]settings.Violation{
				{
					Field:       "config.embedding.model",
					Description: "the documents have no vectors of this external model; create a new knowledge base with it",
				},
			})
		}
	}
	if m := own.Embedding.Model; m != nil && *m == settings.NoModel && !s.cfg.Allows(kb.FeatureNoModel) {
		return kb.UpgradeUnfinished() // an earlier release would embed all documents with its own model
	}
	if err := kb.ConfigError(own.Violations(s.cfg.Models.Offers)); err != nil {
		return err
	}
	return kb.ConfigError(s.resolve(own, call).Violations())
}

// chunkingOverride validates a call's chunking settings. It returns nil if the call has none.
func (s *tenantSettings) chunkingOverride(c *granaryv1.ChunkingConfig) (*settings.ChunkingConfig, error) {
	if c == nil {
		return nil, nil
	}
	o := wire.ChunkingOf(c)
	o.MaxTokens = wire.ConvertInt[int32, int](c.MaxTokens)
	o.OverlapTokens = wire.ConvertInt[int32, int](c.OverlapTokens)
	call := settings.Config{Chunking: o}
	if err := kb.ConfigError(call.Violations(nil)); err != nil {
		return nil, err
	}
	if s.kb.Importing() {
		return &o, nil // the other layers may have changed since the document was first added
	}
	return &o, s.checkConfig(s.kb.Config(), call)
}

// registrar keeps the tenant's list of knowledge bases up to date.
type registrar struct {
	part
	host recorder

	registering bool
}

func (r *registrar) isRegistering() bool { return r.registering }

// register adds or updates the knowledge base's entry, and then calls done. After a failure, the next wake-up retries.
func (r *registrar) register(done func()) { r.registerCreated("", done) }

// registerCreated is register that also names the creator.
func (r *registrar) registerCreated(by string, done func()) {
	r.registering = true
	entry := &nodev1.RegisterKnowledgeBase{
		Id:          r.ID().ID,
		Uid:         r.kb.UID(),
		DisplayName: r.kb.DisplayName(),
		Workspace:   r.kb.Workspace(),
		CreatedBy:   by,
		CreateTime:  timestamppb.New(r.kb.CreatedAt()),
	}
	r.tasks.run(func(context.Context) error {
		_, err := r.askTenant(&nodev1.TenantCall{Operation: &nodev1.TenantCall_Register{Register: entry}})
		return err
	}, func(err error) {
		r.registering = false
		if err != nil {
			r.Log().Warn("failed to register with the tenant; will retry", "error", err)
		} else if r.kb.UID() == entry.GetUid() && !r.kb.Listed() && r.kb.Phase() == kb.PhaseActive &&
			r.kb.DisplayName() == entry.GetDisplayName() && r.kb.Workspace() == entry.GetWorkspace() {
			r.host.record([]kb.Event{&kb.Registered{}}, nil)
		}
		done()
	})
}

// unregister removes the entry of an incarnation, and then calls done. After a failure, the erasure retries.
func (r *registrar) unregister(uid string, done func()) {
	by := r.deletedBy()
	r.tasks.run(func(context.Context) error { return r.removeEntry(uid, by) }, func(err error) {
		if err != nil {
			r.Log().Warn("failed to unregister from the tenant; will retry", "error", err)
		}
		done()
	})
}

// deletedBy returns the subject that deleted the knowledge base, or "".
func (r *registrar) deletedBy() string {
	if e := r.kb.Erasure(); e != nil {
		return e.By
	}
	return ""
}

// removeEntry does the work of unregister. It runs off the mailbox.
func (r *registrar) removeEntry(uid, deletedBy string) error {
	_, err := r.askTenant(&nodev1.TenantCall{Operation: &nodev1.TenantCall_Unregister{
		Unregister: &nodev1.UnregisterKnowledgeBase{Id: r.ID().ID, Uid: uid, DeletedBy: deletedBy}}})
	return err
}
