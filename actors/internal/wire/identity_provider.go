package wire

import (
	"granary.dev/granary/internal/domain/tenant"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// IdentityProviderOf converts the settings of an identity provider, with its endpoints.
func IdentityProviderOf(p *granaryv1.IdentityProvider) tenant.IdentityProvider {
	out := tenant.IdentityProvider{
		Issuer:       p.GetIssuer(),
		Audience:     p.GetAudience(),
		DisplayName:  p.GetDisplayName(),
		ClientID:     p.GetClientId(),
		Scopes:       append([]string(nil), p.GetScopes()...),
		UseIDToken:   p.GetUseIdToken(),
		SubjectClaim: p.GetSubjectClaim(),
		RolesClaim:   p.GetRolesClaim(),
		GroupsClaim:  p.GetGroupsClaim(),
		EmailClaim:   p.GetEmailClaim(),
		Preset:       p.GetPreset(),
		ClientSecret: tenant.Secret(p.GetClientSecret()),
		DefaultRole:  tenant.Role(p.GetDefaultRole()),
		TrustEmail:   p.GetTrustEmail(),
		Domains:      append([]string(nil), p.GetDomains()...),

		TrustUnverifiedEmail: p.GetTrustUnverifiedEmail(),
	}
	if len(p.GetParameters()) > 0 {
		out.Parameters = p.GetParameters()
	}
	if len(p.GetRoles()) > 0 {
		out.Roles = p.GetRoles()
	}

	if e := p.GetEndpoints(); e != nil {
		out.Endpoints = &tenant.ProviderEndpoints{
			Authorization:     e.GetAuthorization(),
			Token:             e.GetToken(),
			Revocation:        e.GetRevocation(),
			EndSession:        e.GetEndSession(),
			IDTokenAlgorithms: append([]string(nil), e.GetIdTokenAlgorithms()...),
			SendsIssuer:       e.GetSendsIssuer(),
			Userinfo:          e.GetUserinfo(),
			DefaultScopes:     append([]string(nil), e.GetDefaultScopes()...),
		}
	}
	return out
}

// IdentityProviderProto converts an identity provider, without its client secret. It returns nil for nil.
func IdentityProviderProto(p *tenant.IdentityProvider) *granaryv1.IdentityProvider {
	if p == nil {
		return nil
	}

	out := &granaryv1.IdentityProvider{
		Issuer:       p.Issuer,
		Audience:     p.Audience,
		DisplayName:  p.DisplayName,
		ClientId:     p.ClientID,
		Scopes:       p.Scopes,
		Parameters:   p.Parameters,
		UseIdToken:   p.UseIDToken,
		SubjectClaim: p.SubjectClaim,
		RolesClaim:   p.RolesClaim,
		GroupsClaim:  p.GroupsClaim,
		EmailClaim:   p.EmailClaim,
		Roles:        p.Roles,
		UpdateTime:   Timestamp(p.Updated),

		Preset:          p.Preset,
		HasClientSecret: p.ClientSecret != "",
		DefaultRole:     string(p.DefaultRole),
		TrustEmail:      p.TrustEmail,
		Domains:         p.Domains,

		TrustUnverifiedEmail: p.TrustUnverifiedEmail,
	}
	if e := p.Endpoints; e != nil {
		out.Endpoints = &granaryv1.IdentityProviderEndpoints{
			Authorization:     e.Authorization,
			Token:             e.Token,
			Revocation:        e.Revocation,
			EndSession:        e.EndSession,
			IdTokenAlgorithms: e.IDTokenAlgorithms,
			SendsIssuer:       e.SendsIssuer,
			Userinfo:          e.Userinfo,
			DefaultScopes:     e.DefaultScopes,
		}
	}
	return out
}

// IdentityProviderWithSecret is [IdentityProviderProto] for messages that stay inside the cluster.
func IdentityProviderWithSecret(p *tenant.IdentityProvider) *granaryv1.IdentityProvider {
	out := IdentityProviderProto(p)
	if out != nil {
		out.ClientSecret = string(p.ClientSecret)
	}
	return out
}
