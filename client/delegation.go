package client

import "encoding/base64"

// ForMember returns the token with which an API key searches and asks on behalf of a member, with the permissions that
// both have. The key needs act_for_members. The token contains the key, so never give it to the member.
func ForMember(key, email string) string {
	return key + ".member." + base64.RawURLEncoding.EncodeToString([]byte(email))
}

// ForPublic is like [ForMember] for a response that others will read too, as in a chat channel. It gets no restricted
// documents and no hidden fields. The person need not be a member, but a deactivated member is refused.
func ForPublic(key, email string) string {
	return key + ".public." + base64.RawURLEncoding.EncodeToString([]byte(email))
}
