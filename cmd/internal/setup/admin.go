package setup

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/client"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/apierror"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

const (
	// firstTenant is the tenant of new data, and devTenant that of a development server.
	firstTenant = "main"
	devTenant   = "dev"

	// subject is who the audit log names for the command's calls.
	subject = "granary-init"
	// tokenLife is that of the command's own tokens, which never leave the process.
	tokenLife = 10 * time.Minute
	// listedTenants is how many tenants the command looks at. Only one or none makes a difference.
	listedTenants = 100
)

// admin is the first admin, after the command.
type admin struct {
	email        string
	tenant       string
	isNewTenant  bool
	otherTenants []string
	invitation   *v1.Invitation // nil: they have a password, or passwords are off
}

// addAdmin makes sure that the tenant exists, and that the address of the flags is one of its admins.
func addAdmin(ctx context.Context, server string, cfg node.Config, o options) (admin, error) {
	authority, err := auth.Open(cfg.Auth.KeyFile)
	if err != nil {
		return admin{}, err
	}
	web := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}} // no proxy of the environment
	connectAs := func(token auth.Token, err error) (*connect.Client, error) {
		if err != nil {
			return nil, err
		}
		c, err := client.New(server, client.Token(token.Reveal()), client.HTTP(web))
		if err != nil {
			return nil, err
		}
		return c.Conn(), nil
	}

	asOperator, err := connectAs(authority.IssueOperator(auth.OperatorGrant{Subject: subject, Life: tokenLife}))
	if err != nil {
		return admin{}, err
	}
	a := admin{email: o.admin}
	tenants := granaryv1connect.NewTenantAdminServiceClient(asOperator)
	if err := a.ensureTenant(ctx, tenants, cmp.Or(o.tenant, cfg.Auth.Passwords.DefaultTenant)); err != nil {
		return admin{}, err
	}

	grant := auth.Grant{Tenant: a.tenant, Subject: subject, Roles: []string{caller.RoleAdmin}, Life: tokenLife}
	asAdmin, err := connectAs(authority.Issue(grant))
	if err != nil {
		return admin{}, err
	}
	members := granaryv1connect.NewMemberServiceClient(asAdmin)
	if err := a.ensureMember(ctx, members, !cfg.Auth.Passwords.Disabled); err != nil {
		return admin{}, fmt.Errorf("add %s to the tenant %s: %w", a.email, a.tenant, err)
	}
	return a, nil
}

// ensureTenant chooses the admin's tenant, unless wanted names it, and creates it if it does not exist.
func (a *admin) ensureTenant(ctx context.Context, api granaryv1connect.TenantAdminServiceClient, wanted string) error {
	page, err := client.Call(ctx, api.ListTenants, &v1.ListTenantsRequest{PageSize: listedTenants})
	if err != nil {
		return fmt.Errorf("list the tenants: %w", err)
	}
	var existing []string
	for _, t := range page.GetTenants() {
		existing = append(existing, path.Base(t.GetName()))
	}

	switch {
	case wanted != "":
		a.tenant = wanted
	case len(existing) == 0:
		a.tenant = firstTenant
	case len(existing) == 1:
		a.tenant = existing[0]
	case slices.Contains(existing, devTenant):
		a.tenant = devTenant
	default:
		return cmdutil.Usagef("choose the admin's tenant with --tenant; the data has %s", strings.Join(existing, ", "))
	}

	a.otherTenants = slices.DeleteFunc(slices.Clone(existing), func(id string) bool { return id == a.tenant })
	if slices.Contains(existing, a.tenant) {
		return nil
	}

	_, err = client.Call(ctx, api.CreateTenant, &v1.CreateTenantRequest{TenantId: a.tenant})
	if err != nil && client.Reason(err) != apierror.ReasonTenantExists { // it may be on a later page
		return fmt.Errorf("create the tenant %s: %w", a.tenant, err)
	}
	a.isNewTenant = err == nil
	return nil
}

// ensureMember adds the admin, or gives an existing member that role. Only a member without a password gets a link.
func (a *admin) ensureMember(ctx context.Context, api granaryv1connect.MemberServiceClient, usesPasswords bool) error {
	grants := []*v1.AccessGrant{{Role: caller.RoleAdmin}}
	created, err := client.Call(ctx, api.CreateMember, &v1.CreateMemberRequest{Email: a.email, Grants: grants})
	if client.Reason(err) != apierror.ReasonMemberExists {
		a.invitation = created.GetInvitation()
		return err
	}

	updated, err := client.Call(ctx, api.UpdateMember, &v1.UpdateMemberRequest{
		Name:       a.email,
		Grants:     grants,
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"grants"}},
	})
	if err != nil || updated.GetMember().GetHasPassword() || !usesPasswords {
		return err
	}

	// The server stores only a digest of the earlier link, so it cannot be printed again.
	reset, err := client.Call(ctx, api.ResetMemberPassword, &v1.ResetMemberPasswordRequest{Name: a.email})
	a.invitation = reset.GetInvitation()
	return err
}
