package tenantgrain

import (
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The rotations that one app gets. It needs one an hour. They count against no rate limit of the tenant, so this keeps a
// broken app from flooding the journal.
const (
	rotationBurst    = 30
	rotationInterval = time.Minute
)

// connectedApps is the part that serves the apps which members have connected.
type connectedApps struct {
	*base
	execute   func(grain.Call, *nodev1.Header, command)
	rotations tenant.Throttle
}

func (g *tenantGrain) ensureApps() *connectedApps {
	if g.apps == nil {
		g.apps = &connectedApps{
			base:      &g.base,
			execute:   g.execute,
			rotations: tenant.Throttle{Burst: rotationBurst, Interval: rotationInterval},
		}
	}
	return g.apps
}

func (p *connectedApps) connect(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_ConnectApp) {
	r := op.ConnectApp
	app := tenant.App{
		ID:            wire.ResourceID(r.GetApp().GetName()),
		DisplayName:   r.GetApp().GetDisplayName(),
		Destination:   r.GetApp().GetDestination(),
		KnowledgeBase: r.GetApp().GetKnowledgeBase(),
		Created:       p.cfg.Now(),
		Expires:       wire.TimeOf(r.GetApp().GetExpireTime()),
		Claims:        claimsOf(r.GetClaims()),
	}

	p.execute(c, h, command{
		rule: func() ([]kb.Event, error) {
			if p.tenant.SSO().IsFromFormerProvider(app) { // the gateway may not know of the change yet
				return nil, tenant.AppGrantInvalidError()
			}
			return p.tenant.Members().ConnectApp(r.GetEmail(), r.GetSession(), app)
		},
		reply: doneReply,
	})
}

func (p *connectedApps) rotate(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_RotateAppToken) {
	id := op.RotateAppToken.GetApp()
	m, _, _ := p.tenant.Members().FindApp(id)

	policy := tenant.RotationPolicy{Limit: &p.rotations}
	if p.cfg.Allows(kb.FeatureRefreshGrace) {
		policy.Grace = p.cfg.RefreshGrace
	}

	p.execute(c, h, command{
		rule: func() ([]kb.Event, error) {
			return p.tenant.RotateAppToken(id, op.RotateAppToken.GetGeneration(), policy, p.cfg.Now())
		},
		reply: func() *nodev1.TenantReply {
			rotation := &nodev1.AppRotation{Email: m.Subject()}
			if _, app, found := p.tenant.Members().FindApp(id); found {
				rotation.Generation = app.Generation
				rotation.ExpireTime = wire.Timestamp(app.End())
			}
			return &nodev1.TenantReply{Result: &nodev1.TenantReply_AppRotation{AppRotation: rotation}}
		},
	})
}

func (p *connectedApps) list(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_ListApps) {
	r := op.ListApps
	apps, err := p.tenant.Members().ListApps(adminOf(h), r.GetCaller(), r.GetMember(), p.cfg.Now())
	if err != nil {
		p.answer(c, errorReply(err))
		return
	}

	out := &granaryv1.ListConnectedAppsResponse{}
	for _, app := range apps {
		out.Apps = append(out.Apps, &granaryv1.ConnectedApp{
			Name:          tenant.AppPrefix + app.ID,
			DisplayName:   app.DisplayName,
			Destination:   app.Destination,
			KnowledgeBase: app.KnowledgeBase,
			CreateTime:    wire.Timestamp(app.Created),
			RefreshTime:   wire.Timestamp(app.Refreshed),
			ExpireTime:    wire.Timestamp(app.End()),
		})
	}
	p.answer(c, &nodev1.TenantReply{Result: &nodev1.TenantReply_Apps{Apps: out}})
}

func (p *connectedApps) disconnect(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_DisconnectApp) {
	r := op.DisconnectApp
	p.execute(c, h, command{
		rule: func() ([]kb.Event, error) {
			return p.tenant.Members().DisconnectApp(adminOf(h), r.GetCaller(), wire.ResourceID(r.GetApp())), nil
		},
		reply: doneReply,
		warn:  warnIfUnmatched("Nothing was disconnected: no app that you may manage has this id."),
	})
}

func claimsOf(c *nodev1.TokenClaims) *tenant.TokenClaims {
	if c == nil {
		return nil
	}
	return &tenant.TokenClaims{
		Subject:          c.GetSubject(),
		Roles:            c.GetRoles(),
		Workspace:        c.GetWorkspace(),
		Groups:           c.GetGroups(),
		Aliases:          c.GetAliases(),
		GroupsIncomplete: c.GetGroupsIncomplete(),
		ProviderVersion:  c.GetProviderVersion(),
	}
}

func claimsProto(c *tenant.TokenClaims) *nodev1.TokenClaims {
	if c == nil {
		return nil
	}
	return &nodev1.TokenClaims{
		Subject:          c.Subject,
		Roles:            c.Roles,
		Workspace:        c.Workspace,
		Groups:           c.Groups,
		Aliases:          c.Aliases,
		GroupsIncomplete: c.GroupsIncomplete,
		ProviderVersion:  c.ProviderVersion,
	}
}
