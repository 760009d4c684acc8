// Package website declares the settings of the connector for websites, and checks them. Pages have no stable ids or
// fingerprints, so package site reads them, and the type makes no [connector.Connector].
package website

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"

	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/fetch"
	"granary.dev/granary/internal/pipeline/pagerules"
	"granary.dev/granary/internal/pipeline/site"
)

// The names of the settings.
const (
	URL             = "url"
	MaxPages        = "max_pages"
	extract         = "extract"
	includeSelector = "include_selector"
	excludeSelector = "exclude_selector"
	headers         = "headers"
	cookie          = "cookie"
)

// Type declares the connector. Its New only validates.
func Type() connector.Type {
	return connector.Type{
		Name:        kb.WebsiteType,
		Title:       "Website",
		Verified:    true,
		Description: "The pages of a website, from its sitemap, feed or links.",
		Settings: []connector.Setting{
			{
				Name:     URL,
				Title:    "URL",
				Required: true,
				Help:     "The address of the website, of a section, or of a sitemap or feed.",
			},
			{Name: MaxPages, Title: "Maximum pages", Help: "The most pages to sync, up to 100000; 10000 if empty."},
			{
				Name:  extract,
				Title: "Text to extract",
				Help:  "What to index of a page: main for its main content, or all; main if empty.",
			},
			{
				Name:  includeSelector,
				Title: "CSS selectors to include",
				Help:  "The only elements to index, such as article, #content.",
			},
			{
				Name:  excludeSelector,
				Title: "CSS selectors to exclude",
				Help:  "Elements to leave out, such as .banner, #feedback.",
			},
			{
				Name:      headers,
				Title:     "Headers",
				Secret:    true,
				Multiline: true,
				Help:      "Request headers for this host, one on each line, such as Authorization: Bearer TOKEN.",
			},
			{Name: cookie, Title: "Cookie", Secret: true, Help: "The cookies for this host, such as session=VALUE."},
		},
		New: func(c connector.Config) (connector.Connector, error) { return nil, validate(c.Values) },
	}
}

func validate(values connector.Values) error {
	if text := values[MaxPages]; text != "" {
		if n, err := strconv.Atoi(text); err != nil || n < 0 || n > kb.MaxSitePages {
			return connector.SettingErrorf(connector.InvalidSetting, MaxPages, "max_pages must be a number up to %d",
				kb.MaxSitePages)
		}
	}
	if !strings.HasPrefix(values[URL], "https://") && !strings.HasPrefix(values[URL], "http://") {
		return connector.SettingErrorf(connector.InvalidSetting, URL,
			"url must be an address that starts with https:// or http://")
	}
	if err := validatePageRules(values); err != nil {
		return err
	}
	_, err := Header(values)
	return err
}

func validatePageRules(values connector.Values) error {
	if !slices.Contains([]string{"", "main", "all"}, values[extract]) {
		return connector.SettingErrorf(connector.InvalidSetting, extract, "extract must be main or all")
	}
	for _, name := range []string{excludeSelector, includeSelector} {
		if values[name] == "" {
			continue
		}
		err := PageRules(values).CheckSize()
		if err == nil {
			_, err = pagerules.Compile(values[name])
		}
		if err != nil {
			return connector.SettingErrorf(connector.InvalidSetting, name, "%s: %v", name, err)
		}
	}
	return nil
}

// PageRules returns the rules for extracting the pages of a website.
func PageRules(settings map[string]string) pagerules.Rules {
	return pagerules.Rules{
		WholePage: settings[extract] == "all",
		Include:   settings[includeSelector],
		Exclude:   settings[excludeSelector],
	}
}

// Header returns the request headers of a website's secrets.
func Header(secrets map[string]string) (http.Header, error) {
	reserved := []string{
		"Host", "Connection", "Upgrade", "Te", "Transfer-Encoding", "Content-Length", "Accept-Encoding",
		"Range", "User-Agent", "If-None-Match", "If-Modified-Since", "Proxy-Authorization",
	}
	out := make(http.Header)
	for line := range strings.Lines(secrets[headers]) {
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		name, value, found := strings.Cut(line, ":")
		switch name = http.CanonicalHeaderKey(name); {
		case !found || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value):
			return nil, connector.SettingErrorf(connector.InvalidSetting, headers,
				"each line of headers must have the form Name: value")
		case slices.Contains(reserved, name):
			return nil, connector.SettingErrorf(connector.InvalidSetting, headers, "headers cannot set %s", name)
		}
		out.Add(name, strings.TrimSpace(value))
	}
	if value := secrets[cookie]; !httpguts.ValidHeaderFieldValue(value) {
		return nil, connector.SettingErrorf(connector.InvalidSetting, cookie,
			"cookie must not contain control characters")
	} else if value != "" {
		out.Add("Cookie", value)
	}
	return out, nil
}

// Check lists a few pages of a website and fetches them, until one is readable and is not a login form.
func Check(ctx context.Context, c *site.Crawler, address string) error {
	const sample = 3
	list, err := c.List(ctx, address, sample)
	if err != nil {
		return classify(err)
	}
	pages := list.Pages
	if len(pages) == 0 {
		pages = []site.Page{{URL: address}}
	}
	for _, p := range pages {
		var body site.Sample
		var got fetch.Meta
		if got, err = c.Fetch(ctx, list, p, fetch.Validators{}, &body); err != nil {
			continue
		}
		if !body.Summarize(p.URL, got.MediaType).IsLogin() {
			return nil
		}
		err = site.ErrLogin
	}
	return classify(err)
}

func classify(err error) error {
	const fix = "; set valid headers or a cookie"
	status, answered := errors.AsType[*fetch.StatusError](err)
	cause, known := errors.AsType[*pipeline.Error](err)
	switch {
	case errors.Is(err, site.ErrLogin):
		return connector.SettingErrorf(connector.WrongCredentials, cookie, "the website asks for a login"+fix)
	case answered && (status.Code == http.StatusUnauthorized || status.Code == http.StatusForbidden):
		return connector.SettingErrorf(
			connector.WrongCredentials,
			headers,
			"the website answered with HTTP status %d"+fix,
			status.Code,
		)
	case !known:
		return &connector.Error{Kind: connector.Unavailable, Message: "the website could not be read", Err: err}
	case cause.Retryable:
		return &connector.Error{Kind: connector.Unavailable, Message: cause.Message + "; try again later", Err: err}
	}
	return &connector.Error{
		Kind:    connector.WrongAddress,
		Setting: URL,
		Message: cause.Message + "; check url",
		Err:     err,
	}
}
