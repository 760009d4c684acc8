package tenantgrain

import (
	"reflect"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// importSettings imports the workspaces, role bindings and default configuration of a tenant archive.
func (g *tenantGrain) importSettings(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_ImportSettings) {
	r := op.ImportSettings
	var workspaces []tenant.Workspace
	for _, w := range r.GetWorkspaces() {
		workspaces = append(workspaces, tenant.Workspace{
			ID:          wire.ResourceID(w.GetName()),
			DisplayName: w.GetDisplayName(),
			Created:     g.cfg.Now(),
		})
	}
	var bindings []tenant.Binding
	for _, b := range r.GetBindings() {
		bindings = append(bindings, tenant.Binding{Subject: b.GetSubject(), Grant: grantOf(b.GetGrant())})
	}
	cmd := command{reply: doneReply, rule: func() ([]kb.Event, error) {
		events, err := g.importConfig(r)
		if err != nil {
			return nil, err
		}
		access, err := g.tenant.ImportAccess(callerGrants(h), workspaces, bindings)
		if err != nil || r.GetValidateOnly() {
			return nil, err
		}
		return append(events, access...), nil
	}}
	if r.GetDefaultConfig() != nil && !r.GetValidateOnly() {
		cmd.after = g.propagateState
	}
	g.execute(c, h, cmd)
}

// importConfig returns the events that set an archive's default configuration, or none if it is unchanged.
func (g *tenantGrain) importConfig(r *nodev1.ImportSettings) ([]kb.Event, error) {
	if r.GetDefaultConfig() == nil {
		return nil, nil
	}
	config := wire.ConfigOf(r.GetDefaultConfig())
	if err := g.checkConfig(config); err != nil || reflect.DeepEqual(config, g.tenant.Config()) {
		return nil, err
	}
	return g.tenant.Configure("", config)
}
