package sourcesync

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"golang.org/x/sync/semaphore"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// groupSync copies the source's groups into the tenant's directory. Their ids get the connector's prefix, so a source
// can neither name nor change any other group.
type groupSync struct {
	m      *mirror
	prefix string

	changed map[string]*kb.AccessRule // by origin: the rules that this run has stored; guarded by Run.mu

	lock   *semaphore.Weighted // held while groups are stored, so that no document overtakes its groups
	stored map[string]bool     // by id in the directory
}

func newGroupSync(m *mirror) *groupSync {
	return &groupSync{
		m:       m,
		prefix:  kb.ConnectorGroupPrefix(m.kbID, m.Site.ID),
		changed: make(map[string]*kb.AccessRule),
		lock:    semaphore.NewWeighted(1),
		stored:  make(map[string]bool),
	}
}

// convertPrincipals maps a source's principals to the directory's, and drops those that have no valid form there.
func (g *groupSync) convertPrincipals(list []string) (out []string) {
	for _, p := range list {
		if id, ok := strings.CutPrefix(p, connector.GroupPrefix); ok && kb.ValidPrincipalID(g.prefix+id) {
			out = append(out, kb.GroupPrefix+g.prefix+id)
		} else if id, ok := strings.CutPrefix(p, connector.AccountPrefix); ok && isValidAccount(id) {
			out = append(out, kb.GroupPrefix+accountGroup(id))
		} else if id, ok := strings.CutPrefix(p, connector.UserPrefix); ok && kb.ValidPrincipalID(id) || p == connector.Everyone {
			out = append(out, p)
		}
	}
	return out
}

// directoryGroups returns the principals of a list that name groups of the tenant's own directory.
func directoryGroups(list []string) (out []string) {
	for _, p := range list {
		if id, ok := strings.CutPrefix(p, connector.DirectoryGroupPrefix); ok && kb.ValidPrincipalID(id) {
			out = append(out, kb.GroupPrefix+id)
		}
	}
	return out
}

// convert returns the rule for an item's permissions. warning says why it admits fewer people than the source does.
func (g *groupSync) convert(access *connector.Access) (rule *kb.AccessRule, warning string) {
	allow := make([][]string, len(access.Allow))
	for i, list := range access.Allow {
		allow[i] = append(g.convertPrincipals(list), directoryGroups(list)...)
		if len(allow[i]) < len(list) {
			warning = "a user or group was left out because its id is not valid"
		}
	}
	rule, err := kb.NewAccessRule("access", "", allow, nil)
	if err != nil {
		rule, _ = kb.NewAccessRule("access", "", connector.Nobody().Allow, nil)
		warning = "its permissions exceed the limits of an access rule, so nobody may see it"
	}
	return rule, warning
}

// use records a document's new rule. The caller holds Run.mu.
func (g *groupSync) use(origin string, rule *kb.AccessRule) {
	if rule != nil {
		g.changed[origin] = rule
	}
}

// ensure stores the groups that a rule names and those that they contain, each once in a run.
func (g *groupSync) ensure(rule *kb.AccessRule) error {
	if rule == nil {
		return nil
	}
	if err := g.lock.Acquire(g.m.ctx, 1); err != nil {
		return err
	}
	defer g.lock.Release(1)
	var added []string
	for queue := slices.Concat(rule.Allow...); len(queue) > 0; queue = queue[1:] {
		id, isGroup := strings.CutPrefix(queue[0], kb.GroupPrefix)
		if !isGroup || !strings.HasPrefix(id, g.prefix) || g.stored[id] {
			continue
		}
		members, err := g.store(id)
		if err != nil {
			for _, id := range added { // they may contain the group that failed
				delete(g.stored, id)
			}
			return err
		}
		g.stored[id], added, queue = true, append(added, id), append(queue, members...)
	}
	return nil
}

// store replaces a group's members. A group that cannot be read or does not fit into the directory is emptied.
func (g *groupSync) store(id string) ([]string, error) {
	members, problem := g.read(id)
	for attempt := 1; g.m.waitIfThrottled(problem, attempt); attempt++ {
		members, problem = g.read(id)
	}
	refused, err := g.replace(id, members, problem != nil)
	if refused != nil {
		members = nil
		problem = apierror.Errorf(
			apierror.CodeFailedPrecondition,
			describeError(refused).Reason,
			"%s",
			describeError(refused).Message,
		)
		refused, err = g.replace(id, nil, true)
		if !apierror.Is(refused, apierror.ReasonTooMany) { // otherwise the group does not exist
			err = cmp.Or(err, refused)
		}
	}
	if problem != nil {
		g.m.mu.Lock()
		defer g.m.mu.Unlock()
		g.m.recordFailure(kb.GroupPrefix+id, problem)
	}
	return members, err
}

func (g *groupSync) read(id string) ([]string, error) {
	reader, ok := g.m.source.(connector.GroupReader)
	if !ok {
		return nil, nil
	}
	if g.m.readers != nil {
		reader = g.m.readers // so that each group is requested once
	}
	members, err := reader.Members(g.m.ctx, strings.TrimPrefix(id, g.prefix))
	if err != nil {
		return nil, sourceError(err)
	}
	return slices.DeleteFunc(g.convertPrincipals(members), func(p string) bool { return p == kb.Everyone }), nil
}

func (g *groupSync) replace(id string, members []string, suspend bool) (refused, err error) {
	if err := g.m.ctx.Err(); err != nil { // the members are missing because of the cancellation
		return nil, err
	}
	_, refused, err = g.m.cfg.Core.AskTenant(g.m.ctx, g.m.scope.Tenant, &nodev1.TenantCall{
		Operation: &nodev1.TenantCall_ChangeGroup{ChangeGroup: &nodev1.ChangeGroup{
			Group:   id,
			Add:     members,
			Replace: true,
			Suspend: suspend,
		}}})
	return refused, err
}

// finish stores the groups of the documents that were not listed, because members change without their documents.
// It then deletes the groups that no document needs.
func (g *groupSync) finish() {
	m := g.m
	if !m.typ.Permissions {
		return
	}
	var err error
	seen := make(map[string]bool)
	for origin, d := range m.known {
		if rule := cmp.Or(
			g.changed[origin],
			m.policy.Resolve(d.Outside(d.FolderRules()).Access().Own()),
		); rule != nil && !seen[rule.ID] &&
			err == nil {
			seen[rule.ID], err = true, g.ensure(rule)
		}
	}
	if err == nil {
		err = pruneGroups(m.ctx, m.cfg.Core, m.scope.Tenant, g.prefix, g.stored)
	}
	if err != nil {
		m.stale = true
		m.recordFailure("groups", err)
	}
}

// DeleteGroups deletes the groups and accounts of a connector from the tenant's directory.
func (c *Config) DeleteGroups(ctx context.Context, tenant, kbID, connectorID string) error {
	_, err := c.reportAccounts(ctx, tenant, &nodev1.ReportAccounts{
		KnowledgeBase: kbID,
		Connector:     connectorID,
		Replace:       true,
	})
	return cmp.Or(pruneGroups(ctx, c.Core, tenant, kb.ConnectorGroupPrefix(kbID, connectorID), nil), err)
}

func pruneGroups(ctx context.Context, core *grain.Config, tenant, prefix string, keep map[string]bool) error {
	for token := wire.FormatNameToken(prefix); token != ""; {
		reply, refused, err := core.AskTenant(ctx, tenant, &nodev1.TenantCall{
			Operation: &nodev1.TenantCall_ListGroups{ListGroups: &granaryv1.ListGroupsRequest{
				PageToken: token,
				PageSize:  1000,
			}}})
		if err := cmp.Or(err, refused); err != nil {
			return err
		}
		for _, group := range reply.GetGroups().GetGroups() {
			if !strings.HasPrefix(group.GetId(), prefix) {
				return nil
			}
			if keep[group.GetId()] {
				continue
			}
			if _, refused, err := core.AskTenant(ctx, tenant, &nodev1.TenantCall{
				Operation: &nodev1.TenantCall_DeleteGroup{
					DeleteGroup: &granaryv1.DeleteGroupRequest{Group: group.GetId()},
				},
			}); err != nil || refused != nil {
				return cmp.Or(err, refused)
			}
		}
		token = reply.GetGroups().GetNextPageToken()
	}
	return nil
}
