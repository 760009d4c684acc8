// Package scim serves SCIM 2.0 (RFC 7643 and 7644) below /scim/v2, with which an identity provider maintains a tenant's
// members and groups. It calls ProvisioningService with its caller's credential.
//
// elimity-com/scim provides the schemas, validation, filters and discovery endpoints. Its handlers for users and groups are
// not used: they leave PATCH to the application, reject what Entra ID sends, and turn HTTP 429 and 503 into 500.
package scim
