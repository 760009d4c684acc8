package event

import (
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
)

// HasSecret reports whether a stored event may hold a credential for another service or the hash of a password or
// recovery code, which nobody may read again.
func HasSecret(typ string, data []byte) bool {
	switch typ {
	case (*tenant.LLMSet)(nil).Type(), (*tenant.CredentialsSet)(nil).Type():
		return true
	case (*tenant.SecondFactorSet)(nil).Type(), (*tenant.CodeUsed)(nil).Type():
		return true
	case (*tenant.SCIMResourceSet)(nil).Type(): // a profile must not be readable after its member's erasure
		return true
	case (*tenant.IdentityConfirmed)(nil).Type():
		return true
	case (*tenant.IdentityRecorded)(nil).Type():
		decoded, err := Decode(typ, data)
		recorded, ok := decoded.(*tenant.IdentityRecorded)
		return err != nil || !ok || recorded.Identity.Confirmation != nil
	case (*tenant.IdentityProviderSet)(nil).Type():
		decoded, err := Decode(typ, data)
		set, ok := decoded.(*tenant.IdentityProviderSet)
		return err != nil || !ok || set.Provider.ClientSecret != ""
	case (*tenant.MemberAdded)(nil).Type(): // a restore adds members with their passwords
		decoded, err := Decode(typ, data)
		added, ok := decoded.(*tenant.MemberAdded)
		return err != nil || !ok || added.Member.PasswordHash != "" || added.Member.SecondFactor != nil
	case (*kb.ConnectorSet)(nil).Type():
		decoded, err := Decode(typ, data)
		set, ok := decoded.(*kb.ConnectorSet)
		return err != nil || !ok || set.Connection != nil && len(set.Connection.Secrets) > 0
	}
	return false
}
