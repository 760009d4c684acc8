package sharepoint

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/connector/internal/acl"
	"granary.dev/granary/internal/connector/internal/httpapi"
)

// Ids of groups. Any other is the object id of a group in Entra ID.
const (
	siteGroup     = "site/"   // followed by the site group's number
	ownersOf      = "owners/" // followed by the object id of a Microsoft 365 group
	internalUsers = "internal-users"
)

const groupScopes = "the app may not read groups; grant it the Graph application permissions GroupMember.Read.All and User.Read.All, or set permissions to ignore"

type identity struct{ ID, Email, LoginName string }

type identitySet struct{ User, Group, SiteUser, SiteGroup *identity }

type permission struct {
	Roles                 []string
	ExpirationDateTime    time.Time // the zero time means never
	GrantedToV2           *identitySet
	GrantedToIdentitiesV2 []identitySet
}

// allowsReading is false for levels such as Limited Access and Restricted View.
func allowsReading(role string) bool {
	return slices.Contains([]string{"read", "write", "owner", "sp.owner", "sp.member", "sp.full control"}, role)
}

// readPermissions returns who may read an item. A sharing link admits only the people that it names,
// because having a link is not being allowed to find the document.
func (s *source) readPermissions(ctx context.Context, item string) (readers acl.List, err error) {
	permissions, err := getAll[permission](ctx, s, item+"/permissions")
	for _, p := range permissions {
		if !slices.ContainsFunc(p.Roles, allowsReading) ||
			!p.ExpirationDateTime.IsZero() && p.ExpirationDateTime.Before(time.Now()) {
			continue
		}
		if p.GrantedToV2 != nil {
			readers.Add(p.GrantedToV2.principal())
		}
		for _, to := range p.GrantedToIdentitiesV2 {
			readers.Add(to.principal())
		}
	}
	return readers, err
}

// principal prefers SharePoint's login name, which alone tells the owners of a group from its members.
func (set identitySet) principal() string {
	if set.SiteUser != nil {
		if p := set.SiteUser.principal(); p != "" {
			return p
		}
	}
	switch {
	case set.Group != nil && set.Group.ID != "":
		return connector.GroupPrefix + set.Group.ID
	case set.SiteGroup != nil && set.SiteGroup.ID != "":
		return connector.GroupPrefix + siteGroup + set.SiteGroup.ID
	case set.User != nil:
		return acl.User(set.User.Email)
	}
	return ""
}

// principal decodes the claim in a site user's login name, which may stand for a group.
func (i identity) principal() string {
	last := i.LoginName[strings.LastIndex(i.LoginName, "|")+1:]
	switch {
	case strings.HasPrefix(i.LoginName, "i:0#.f|membership|"):
		return acl.User(cmp.Or(i.Email, last))
	case strings.HasPrefix(i.LoginName, "c:0t.c|tenant|"),
		strings.HasPrefix(i.LoginName, "c:0o.c|federateddirectoryclaimprovider|"):
		if group, owners := strings.CutSuffix(last, "_o"); owners {
			return connector.GroupPrefix + ownersOf + group
		}
		return connector.GroupPrefix + last
	case strings.HasPrefix(last, "spo-grid-all-users"), i.LoginName == "c:0(.s|true":
		return connector.GroupPrefix + internalUsers
	}
	return ""
}

// Members implements connector.GroupReader.
func (s *source) Members(ctx context.Context, id string) ([]string, error) {
	const fields = "?$select=id,mail,userPrincipalName&$top=999"
	address := "/groups/" + url.PathEscape(id) + "/transitiveMembers" + fields
	if number, ok := strings.CutPrefix(id, siteGroup); ok {
		return s.siteGroupMembers(ctx, number)
	} else if group, ok := strings.CutPrefix(id, ownersOf); ok {
		address = "/groups/" + url.PathEscape(group) + "/owners" + fields
	} else if id == internalUsers {
		address = "/users" + fields + "&$filter=userType%20eq%20'Member'"
	}
	users, err := getAll[struct{ Mail, UserPrincipalName string }](ctx, s, address)
	if httpapi.IsNotFound(err) {
		return nil, nil
	}
	var members acl.List
	for _, u := range users {
		if u.UserPrincipalName != "" { // not a nested group or a device
			members.Add(acl.User(cmp.Or(u.Mail, u.UserPrincipalName)))
		}
	}
	return members.Principals(), httpapi.Explain(err, connector.MissingScope, "client_id", groupScopes)
}

func (s *source) siteGroupMembers(ctx context.Context, number string) ([]string, error) {
	if _, err := strconv.ParseUint(number, 10, 32); err != nil {
		return nil, httpapi.Malformed(err)
	}
	var members acl.List
	pages := httpapi.Pages{}
	for address := "/_api/web/sitegroups/getbyid(" + number + ")/users"; address != ""; {
		var page struct {
			Value []struct{ Email, LoginName string }
			Next  string `json:"odata.nextLink"`
		}
		if err := pages.Visit(address); err != nil {
			return nil, err
		}
		err := s.site.JSON(
			ctx,
			httpapi.Request{URL: address, Header: http.Header{"Accept": {"application/json;odata=nometadata"}}},
			&page,
		)
		switch status := httpapi.StatusOf(err); {
		case status == http.StatusNotFound:
			return nil, nil
		case status == http.StatusUnauthorized, status == http.StatusForbidden:
			return nil, connector.SettingErrorf(
				connector.MissingScope,
				"client_id",
				"the app may not read site groups; grant it the SharePoint application permission Sites.FullControl.All, or set permissions to ignore",
			)
		case err != nil:
			return nil, err
		}
		for _, user := range page.Value {
			members.Add(identity{Email: user.Email, LoginName: user.LoginName}.principal())
		}
		address = page.Next
	}
	return members.Principals(), nil
}

// checkPermissions makes one request of each kind that syncing permissions needs.
func (s *source) checkPermissions(ctx context.Context, at scope) error {
	var ignored struct{}
	readers, err := s.readPermissions(ctx, at.item(at.folderID))
	if err == nil {
		err = s.get(ctx, at.drive+"/root/delta?token=latest", preferSharing, &ignored)
	}
	if err != nil {
		return httpapi.Explain(
			err,
			connector.MissingScope,
			"client_id",
			"the app may not read permissions; grant it the Graph application permission Sites.FullControl.All, or set permissions to ignore",
		)
	}
	for _, collection := range []string{"/groups", "/users"} {
		if err := s.get(ctx, collection+"?$select=id&$top=1", "", &ignored); err != nil {
			return httpapi.Explain(err, connector.MissingScope, "client_id", groupScopes)
		}
	}
	if err := s.required.Check(func(id string) error {
		return s.get(
			ctx,
			"/groups/"+url.PathEscape(strings.TrimPrefix(id, ownersOf))+"/transitiveMembers?$select=id&$top=1",
			"",
			&ignored,
		)
	}); err != nil {
		return err
	}
	for _, p := range readers.Principals() {
		if number, ok := strings.CutPrefix(p, connector.GroupPrefix+siteGroup); ok {
			_, err := s.siteGroupMembers(ctx, number)
			return err
		}
	}
	return nil
}
