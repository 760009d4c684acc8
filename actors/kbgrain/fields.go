package kbgrain

import (
	"maps"
	"slices"
	"strings"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The text of a record never has a hidden field, so one index serves all callers. When a field becomes hidden, its
// metadata disappears at once for public keys and scoped tokens. So do the records that were indexed before, until
// recordRefresh has replaced them. The setting fields.next_hidden lets that happen first.

// hiddenFields returns the fields that do not exist for a caller.
func (b *base) hiddenFields(h *nodev1.Header) settings.HiddenFields {
	if h.GetScopedCaller() == nil {
		return settings.HiddenFields{}
	}
	return settings.ParseHiddenFields(b.kb.Config().Fields.HiddenList())
}

// hideFields removes what depends on hidden fields from the message of a document.
func hideFields(out *granaryv1.Document, d *kb.Document, hidden settings.HiddenFields) {
	if hidden.IsZero() {
		return
	}

	metadata, types := d.VisibleMetadata(hidden)
	out.Metadata, out.TypedMetadata = metadata, wire.TypedMetadataProto(metadata, types)
	if !d.IsRecord() && d.MediaType != kb.RecordType || d.Live == nil {
		return
	}

	// Only the searchable version is known to follow the settings.
	live := &d.Live.Content
	out.DisplayName = d.SearchName(live)
	out.Title = live.Title
	out.Language = live.Language
	out.DocumentTime = wire.Timestamp(d.OwnDate(live))

	// With the hash of the source, a hidden value could be found by trying.
	out.Sha256 = ""
	out.SizeBytes = 0
}

func checkHiddenFields(hidden settings.HiddenFields) error {
	if err := hidden.CheckSeparators(); err != nil {
		return kb.ConfigError([]settings.Violation{{Field: "config.fields.hidden", Description: err.Error()}})
	}
	return nil
}

// reviewHiddenFields checks the hidden fields that an update sets, and names those that it reveals. The setting is a
// list that is replaced as a whole, which is easily taken for adding to it.
func reviewHiddenFields(k *kb.KB, d decision) (decision, error) {
	before := k.Config().Fields.HiddenList()
	for _, e := range d.events {
		updated, ok := e.(*kb.Updated)
		if !ok || updated.Config.Fields.HiddenList() == before {
			continue
		}

		hidden := settings.ParseHiddenFields(updated.Config.Fields.HiddenList())
		if err := checkHiddenFields(hidden); err != nil {
			return decision{}, err
		}
		if names := hidden.Reveals(before); len(names) > 0 {
			d.warn("No longer hidden from public keys and scoped tokens: %s. "+
				"The setting replaces the list, so name every field that should stay hidden.", strings.Join(names, ", "))
		}
	}
	return d, nil
}

// reviewRankingFields warns if an update makes the order or the groups depend on a hidden field. Its author sees all
// fields, and would not notice that visitors get other results.
func reviewRankingFields(k *kb.KB, d *decision) {
	for _, e := range d.events {
		updated, ok := e.(*kb.Updated)
		if !ok {
			continue
		}

		for _, key := range hiddenRankingFields(updated.Config) {
			if !slices.Contains(hiddenRankingFields(k.Config()), key) {
				d.warn(
					"The field %s is hidden, so it neither ranks nor groups the hits of public keys and scoped tokens.",
					key,
				)
			}
		}
	}
}

func hiddenRankingFields(c settings.Config) (keys []string) {
	if field := c.Retrieval.PopularityField; field != nil {
		key, _ := settings.ParsePopularityField(*field)
		keys = append(keys, key)
	}
	if field := c.Retrieval.GroupBy; field != nil {
		keys = append(keys, settings.MetadataKeyOf(*field))
	}

	hidden := settings.ParseHiddenFields(c.Fields.HiddenList())
	return slices.DeleteFunc(keys, func(key string) bool { return key == "" || !hidden.Hides(key) })
}

// maxListedTextFields bounds granary.v1.RecordStatus.text_fields.
const maxListedTextFields = 64

// addFields adds the field settings and the state of the records that the caller sees to a knowledge base.
func (b *base) addFields(out *granaryv1.KnowledgeBase) {
	if !b.cfg.Allows(kb.FeatureRecords) {
		return
	}

	own := b.kb.Config().Fields
	out.EffectiveConfig.Config.Fields = &granaryv1.FieldsConfig{
		Searched:   own.Searched,
		Hidden:     own.Hidden,
		NextHidden: own.NextHidden,
	}
	for path := range (&settings.Config{Fields: own}).All() {
		out.EffectiveConfig.Sources[path] = granaryv1.ConfigLayer_CONFIG_LAYER_KNOWLEDGE_BASE
	}

	status, rules := &granaryv1.RecordStatus{}, own.Rules()
	hidden, textFields := settings.ParseHiddenFields(own.HiddenList()), make(map[string]bool)
	nextHidden := settings.ParseHiddenFields(own.NextHiddenList())
	for g := range b.kb.Access.VisibleGroups {
		d, n := g.Sample, int64(g.Documents)
		if !d.IsRecord() || d.State == kb.StateDeleting {
			continue
		}

		status.Count += n
		status.OutdatedCount += n * countIf(d.IsOutdatedRecord(rules))
		status.WithheldCount += n * countIf(d.MayExpose(hidden))
		if d.MayExpose(nextHidden) && (!d.State.Terminal() || b.kb.NeedsRefresh(d)) {
			status.UnpreparedCount += n
		}
		for name := range strings.Lines(d.Live.Fields.TextFields) {
			textFields[strings.TrimSuffix(name, "\n")] = true
		}
	}

	if status.GetCount() > 0 {
		names := slices.Sorted(maps.Keys(textFields))
		status.TextFields = names[:min(len(names), maxListedTextFields)]
		out.Records = status
	}
}

const (
	// refreshBatch is how many records get a new version in one write.
	refreshBatch = 500
	// maxRefreshBacklog is the number of pending documents from which no more are added, so that uploads do
	// not queue behind a million records.
	maxRefreshBacklog = 4 * refreshBatch
)

// recordRefresh indexes records again after their metadata or the field settings have changed. It stores nothing:
// each activation looks for outdated records once.
type recordRefresh struct {
	upToDate   bool // no record has become outdated since the last scan
	committing bool
}

// observe notes a committed event.
func (r *recordRefresh) observe(k *kb.KB, e grain.Effect) {
	switch e.Event.(type) {
	case *kb.Updated, *kb.GenerationPromoted, *kb.GenerationRolledBack:
		r.upToDate = false
	default:
		r.upToDate = r.upToDate && !k.NeedsRefresh(e.After)
	}
}

// advance queues the next outdated records, if there is room. The grain calls it after each commit.
func (r *recordRefresh) advance(b *base, host recorder) {
	if r.upToDate || r.committing || !b.isOpen() || b.Draining() {
		return
	}
	if b.cfg.Full() || b.countUrgent() >= maxRefreshBacklog {
		return
	}

	events := b.kb.RefreshRecords(refreshBatch)
	r.upToDate = len(events) < refreshBatch
	r.committing = len(events) > 0
	host.record(events, func(error) { r.committing = false })
}
