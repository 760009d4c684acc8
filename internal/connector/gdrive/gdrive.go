// Package gdrive reads a folder or shared drive of Google Drive through version 3 of its API. The cursor is
// a token of the change log. It has not been run against the real service.
package gdrive

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/connector/internal/acl"
	"granary.dev/granary/internal/connector/internal/httpapi"
)

// Type declares the connector.
func Type() connector.Type {
	return connector.Type{
		Name:        "gdrive",
		Title:       "Google Drive",
		Permissions: true,
		New:         open,
		Description: "A folder or shared drive of Google Drive, including Docs, Sheets and Slides.",
		Settings: []connector.Setting{
			{
				Name:     "folder",
				Title:    "Folder",
				Required: true,
				Help:     "The link or ID of a folder or shared drive, or root for the account's My Drive.",
			},
			{
				Name:      "service_account_key",
				Title:     "Service account key",
				Required:  true,
				Secret:    true,
				Multiline: true,
				Help:      "The JSON key file of a service account.",
			},
			{
				Name:  "username",
				Title: "Act as user",
				Help:  "The email address of a user to act as, through domain-wide delegation. Without it, share the folder with the service account.",
			},
			{
				Name:  "directory_admin",
				Title: "Directory admin",
				Help:  "The email address of an admin to act as when reading groups. Default: the same user.",
			},
			acl.Setting(),
			{
				Name:    "api_url",
				Title:   "Drive API URL",
				URL:     true,
				Default: "https://www.googleapis.com",
				Help:    "Differs only with a private endpoint.",
			},
			{
				Name:    "directory_url",
				Title:   "Directory API URL",
				URL:     true,
				Default: "https://admin.googleapis.com",
				Help:    "Differs only with a private endpoint.",
			},
		},
	}
}

type source struct {
	drive, directory *httpapi.Client
	folder           string
	permissions      bool
	warn             func(string)

	recordings []string // see [connector.Config]
}

// folderID matches an id, alone or in a link.
var folderID = regexp.MustCompile(`(?:^|/folders/|[?&]id=)([\w-]+)(?:$|[/?&#])`)

func open(cfg connector.Config) (connector.Connector, error) {
	v := cfg.Values
	match := folderID.FindStringSubmatch(v["folder"])
	if match == nil {
		return nil, connector.SettingErrorf(connector.InvalidSetting, "folder",
			"folder must be a folder's ID, or a link such as https://drive.google.com/drive/folders/ID")
	}
	key, err := parseKey(v["service_account_key"])
	if err != nil {
		return nil, err
	}
	s := &source{folder: match[1], permissions: acl.IsSynced(v), warn: cfg.Warn, recordings: cfg.Recordings}
	s.drive, err = key.newClient(cfg, strings.TrimRight(v["api_url"], "/")+"/drive/v3", v["username"], driveScope)
	if err != nil {
		return nil, err
	}
	s.directory, err = key.newClient(
		cfg,
		strings.TrimRight(v["directory_url"], "/")+"/admin/directory/v1",
		cmp.Or(v["directory_admin"], v["username"]),
		directoryScopes,
	)
	return s, err
}

// classify reads the error's reason, because Google also uses status 403 for throttling and for size limits.
func classify(e *connector.Error, _ *http.Response, body []byte) {
	var doc struct {
		Error struct{ Errors []struct{ Reason string } }
	}
	if json.Unmarshal(body, &doc) != nil || len(doc.Error.Errors) == 0 {
		return
	}
	switch doc.Error.Errors[0].Reason {
	case "rateLimitExceeded", "userRateLimitExceeded", "dailyLimitExceeded", "quotaExceeded":
		e.Kind, e.Message = connector.Throttled, "Google is limiting requests"
	case "accessNotConfigured":
		e.Setting, e.Message = "service_account_key", "the API is disabled in the service account's project; enable the Google Drive API, and for permissions the Admin SDK API"
	case "exportSizeLimitExceeded":
		e.Kind, e.Message = connector.TooLarge, "Google exports no document larger than 10 MB"
	case "cannotDownloadFile", "cannotExportFile", "cannotDownloadAbusiveFile", "fileNotDownloadable":
		e.Kind, e.Message = connector.Unsupported, "Google Drive does not allow this file to be downloaded"
	}
}

// Check implements connector.Connector.
func (s *source) Check(ctx context.Context) error {
	r, err := s.newReader(ctx, nil)
	if err != nil {
		return err
	}
	if r.root.isClosed() {
		return connector.SettingErrorf(connector.MissingScope, "folder",
			"the folder has limited access; share the folder itself with the account")
	}
	if _, err := r.startToken(ctx); err != nil || !s.permissions {
		return err
	}
	if _, err := s.readPermissions(ctx, r.root.ID); err != nil {
		return httpapi.Explain(
			err,
			connector.MissingScope,
			"username",
			"the account may not see who the folder is shared with; make it an editor or a member of the shared drive, or set permissions to ignore",
		)
	}
	return s.checkDirectory(ctx)
}

// Fetch implements connector.Connector.
func (s *source) Fetch(ctx context.Context, item connector.Item) (io.ReadCloser, error) {
	request := httpapi.Request{
		URL:   filePath(item.ID),
		Query: url.Values{"alt": {"media"}, "supportsAllDrives": {"true"}},
	}
	if item.MediaType != "" {
		request = httpapi.Request{URL: filePath(item.ID) + "/export", Query: url.Values{"mimeType": {item.MediaType}}}
	}
	body, err := s.drive.Open(ctx, request)
	return body, httpapi.GoneIfNotFound(err)
}

func filePath(id string) string { return "/files/" + url.PathEscape(id) }

// paged is a page of one of Google's lists. Empty lists may be left out, so Kind tells a page from other JSON.
type paged struct{ Kind, NextPageToken string }

func (p paged) header() paged { return p }

// eachPage calls visit for each page of a list.
func eachPage[P interface{ header() paged }](
	ctx context.Context,
	api *httpapi.Client,
	path string,
	query url.Values,
	visit func(P) error,
) error {
	for pages := (httpapi.Pages{}); ; {
		var page P
		if err := api.JSON(ctx, httpapi.Request{URL: path, Query: query}, &page); err != nil {
			return err
		}
		if page.header().Kind == "" {
			return httpapi.Malformed(nil)
		}
		next := page.header().NextPageToken
		if err := visit(page); err != nil || next == "" {
			return err
		}
		if err := pages.Visit(next); err != nil {
			return err
		}
		query.Set("pageToken", next)
	}
}
