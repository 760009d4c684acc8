// Package sharepoint reads one document library of SharePoint Online, or one user's OneDrive for Business,
// through Microsoft Graph. Listings and changes both come from the drive's delta feed, and the cursor is its
// delta link. It has not been run against the real service.
package sharepoint

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/connector/internal/acl"
	"granary.dev/granary/internal/connector/internal/filepaths"
	"granary.dev/granary/internal/connector/internal/httpapi"
)

// Type declares the connector.
func Type() connector.Type {
	return connector.Type{
		Name:        "sharepoint",
		Title:       "SharePoint and OneDrive",
		Permissions: true,
		New:         open,
		Description: "A document library of SharePoint Online, or a user's OneDrive for Business.",
		Settings: []connector.Setting{
			{
				Name:     "url",
				Title:    "Site URL",
				Required: true,
				URL:      true,
				Help:     "The site, such as https://acme.sharepoint.com/sites/hr, or a OneDrive, such as https://acme-my.sharepoint.com/personal/NAME_acme_com.",
			},
			{
				Name:  "library",
				Title: "Library",
				Help:  "The name of a document library. Default: the site's default library.",
			},
			{Name: "folder", Title: "Folder", Help: "Sync only this folder of the library, such as Policies/2026."},
			{
				Name:     "directory_id",
				Title:    "Directory (tenant) ID",
				Required: true,
				Help:     "From the app registration in Microsoft Entra ID.",
			},
			{
				Name:     "client_id",
				Title:    "Application (client) ID",
				Required: true,
				Help:     "From the app registration in Microsoft Entra ID.",
			},
			{
				Name:      "certificate",
				Title:     "Certificate",
				Secret:    true,
				Multiline: true,
				Help:      "The app's certificate and its RSA private key, in PEM format. Needed to read the members of site groups.",
			},
			{
				Name:   "client_secret",
				Title:  "Client secret",
				Secret: true,
				Help:   "The value of one of the app's secrets, instead of a certificate.",
			},
			{
				Name:    "drafts",
				Title:   "Drafts",
				Default: "ignore",
				Choices: []string{"ignore", "sync"},
				Help:    "With ignore, the last published version of each file is synced. Choose sync only if the library shows drafts to all its readers.",
			},
			acl.Setting(),
			acl.RequiredGroupsSetting(
				"If the site has restricted access control: the object IDs of its groups, separated by commas.",
			),
			{
				Name:    "api_url",
				Title:   "API URL",
				URL:     true,
				Default: "https://graph.microsoft.com",
				Help:    "The address of Microsoft Graph, which differs only in national clouds.",
			},
			{
				Name:    "login_url",
				Title:   "Login URL",
				URL:     true,
				Default: "https://login.microsoftonline.com",
				Help:    "Differs only in national clouds.",
			},
		},
	}
}

type source struct {
	graph *httpapi.Client
	// site is SharePoint's own REST API, which alone lists the members of site groups.
	site            *httpapi.Client
	library, folder string
	permissions     bool
	drafts          bool
	required        acl.RequiredGroups
	warn            func(string)

	mu    sync.Mutex
	scope scope

	recordings []string // see [connector.Config]
}

// scope is what the settings name.
type scope struct {
	drive    string // the drive's path in Graph
	folderID string
}

func open(cfg connector.Config) (connector.Connector, error) {
	v := cfg.Values
	s := &source{
		library:     v["library"],
		folder:      strings.Trim(v["folder"], "/"),
		permissions: acl.IsSynced(v),
		drafts:      v["drafts"] == "sync",
		warn:        cfg.Warn,
		recordings:  cfg.Recordings,
	}
	var err error
	if s.required, err = acl.ParseRequiredGroups(v); err != nil {
		return nil, err
	}
	if s.graph, err = newClient(cfg, strings.TrimRight(v["api_url"], "/")+"/v1.0"); err != nil {
		return nil, err
	}
	if s.site, err = newClient(cfg, v["url"]); err != nil {
		return nil, err
	}
	if v["certificate"] == "" {
		s.site.Authorize = func(context.Context) (string, error) {
			return "", connector.SettingErrorf(
				connector.MissingScope,
				"certificate",
				"SharePoint lists the members of site groups only to an app with a certificate; set certificate instead of client_secret, or set permissions to ignore",
			)
		}
	}
	return s, nil
}

// get reads a resource of Graph. The User-Agent has the form that Microsoft asks for to throttle less.
func (s *source) get(ctx context.Context, address, prefer string, out any) error {
	header := http.Header{"User-Agent": {"ISV|Granary|Granary/1"}}
	if prefer != "" {
		header.Set("Prefer", prefer)
		header.Set("deltaExcludeParent", "true")
	}
	return s.graph.JSON(ctx, httpapi.Request{URL: address, Header: header}, out)
}

// getAll reads all pages of a collection.
func getAll[T any](ctx context.Context, s *source, address string) (all []T, err error) {
	for pages := (httpapi.Pages{}); address != ""; {
		var page struct {
			Value []T
			Next  string `json:"@odata.nextLink"`
		}
		if err := pages.Visit(address); err != nil {
			return nil, err
		}
		if err := s.get(ctx, address, "", &page); err != nil {
			return nil, err
		}
		if page.Value == nil {
			return nil, httpapi.Malformed(nil)
		}
		all, address = append(all, page.Value...), page.Next
	}
	return all, nil
}

// getID returns the id of a resource. If there is none, the error names a setting.
func (s *source) getID(ctx context.Context, address, setting, missing string) (string, error) {
	var resource struct{ ID string }
	if err := s.get(ctx, address, "", &resource); err != nil {
		return "", httpapi.Explain(err, connector.WrongAddress, setting, missing)
	}
	if resource.ID == "" {
		return "", httpapi.Malformed(nil)
	}
	return resource.ID, nil
}

// resolve finds the drive and folder, once.
func (s *source) resolve(ctx context.Context) (scope, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.scope.folderID != "" {
		return s.scope, nil
	}
	address := "/sites/" + s.site.Base.Hostname()
	if path := s.site.Base.EscapedPath(); path != "" {
		address += ":" + path
	}
	site, err := s.getID(ctx, address, "url",
		"there is no site at url; use the site's own address, without a library or page")
	if err != nil {
		return scope{}, err
	}
	drive, err := s.findDrive(ctx, "/sites/"+site)
	if err != nil {
		return scope{}, err
	}
	s.scope.drive = "/drives/" + drive
	if address = s.scope.drive + "/root"; s.folder != "" {
		address += ":" + filepaths.Escape(s.folder)
	}
	s.scope.folderID, err = s.getID(ctx, address, "folder",
		"the library has no such folder; check folder, which does not start with the library's name")
	return s.scope, err
}

func (s *source) findDrive(ctx context.Context, site string) (string, error) {
	if s.library == "" {
		return s.getID(ctx, site+"/drive", "library", "the site has no default library; set library")
	}
	drives, err := getAll[struct{ ID, Name string }](ctx, s, site+"/drives")
	if err != nil {
		return "", err
	}
	var names []string
	for _, d := range drives {
		if strings.EqualFold(d.Name, s.library) {
			return d.ID, nil
		}
		names = append(names, d.Name)
	}
	return "", connector.SettingErrorf(connector.WrongAddress, "library",
		"the site has no such library; it has: %.500s", strings.Join(names, ", "))
}

// Check implements connector.Connector.
func (s *source) Check(ctx context.Context) error {
	at, err := s.resolve(ctx)
	if err != nil {
		const scopes = "the app may not read the site; grant it the Graph application permission Sites.Read.All, with admin consent"
		if httpapi.StatusOf(err) == http.StatusUnauthorized { // the token is valid, but has no roles
			return connector.SettingErrorf(connector.MissingScope, "client_id", scopes)
		}
		return httpapi.Explain(err, connector.MissingScope, "client_id", scopes)
	}
	if !s.permissions {
		return nil
	}
	return s.checkPermissions(ctx, at)
}

// Fetch implements connector.Connector. Graph redirects to a signed address on another host.
func (s *source) Fetch(ctx context.Context, item connector.Item) (io.ReadCloser, error) {
	at, err := s.resolve(ctx)
	if err != nil {
		return nil, err
	}
	address := at.item(item.ID)
	if item.Ref != "" {
		address += "/versions/" + url.PathEscape(item.Ref)
	}
	body, err := s.graph.Open(ctx, httpapi.Request{URL: address + "/content"})
	if err == nil && item.Ref == "" && !s.drafts {
		if err = s.checkStillPublished(ctx, at, item); err != nil {
			_ = body.Close()
			body = nil
		}
	}
	return body, httpapi.GoneIfNotFound(err)
}

func (at scope) item(id string) string { return at.drive + "/items/" + url.PathEscape(id) }
