// Package s3 reads a bucket of Amazon S3 or a compatible store. An object's id is its key, and its ETag is
// the fingerprint.
package s3

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"

	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/connector/internal/filepaths"
	"granary.dev/granary/internal/connector/internal/httpapi"
	"granary.dev/granary/internal/s3"
)

// Type declares the connector.
func Type() connector.Type {
	return connector.Type{
		Name:        "s3",
		Title:       "S3 bucket",
		Verified:    true,
		New:         open,
		Description: "A bucket on Amazon S3 or a compatible store, such as MinIO, Ceph, R2 or SeaweedFS.",
		Settings: []connector.Setting{
			{
				Name:     "url",
				Title:    "Endpoint",
				Required: true,
				URL:      true,
				Help:     "The store's address without the bucket, such as https://s3.eu-central-1.amazonaws.com.",
			},
			{Name: "bucket", Title: "Bucket", Required: true, Help: "The bucket's name."},
			{Name: "folder", Title: "Folder", Help: "Sync only the keys below this prefix, such as docs/handbook."},
			{
				Name:  "region",
				Title: "Region",
				Help:  "The bucket's region. Default: the one in the endpoint, or us-east-1.",
			},
			{
				Name:  "access_key_id",
				Title: "Access key ID",
				Help:  "A key that may list the bucket and get its objects. Omit it for a public bucket.",
			},
			{Name: "secret_access_key", Title: "Secret access key", Secret: true, Help: "The key's secret."},
			{Name: "session_token", Title: "Session token", Secret: true, Help: "Only for temporary credentials."},
			{
				Name:    "addressing",
				Title:   "Addressing style",
				Default: "auto",
				Choices: []string{"auto", "path", "virtual"},
				Help:    "Whether the bucket is part of the path or of the host name.",
			},
			{
				Name:  "link_url",
				Title: "Link prefix",
				Help:  "Where people open the folder's files, such as https://files.example.com/docs. Without it, hits have no link.",
			},
		},
	}
}

type source struct {
	api          *httpapi.Client
	prefix, link string

	recordings []string // see [connector.Config]
}

func open(cfg connector.Config) (connector.Connector, error) {
	v := cfg.Values
	endpoint, _ := url.Parse(v["url"]) // Type.Open has validated it
	switch {
	case !s3.IsBucketName(v["bucket"]):
		return nil, connector.SettingErrorf(connector.InvalidSetting, "bucket",
			"bucket must be a bucket's name, without s3:// or a path; put a path into folder")
	case (v["access_key_id"] == "") != (v["secret_access_key"] == ""):
		return nil, connector.SettingErrorf(connector.InvalidSetting, "secret_access_key",
			"set both access_key_id and secret_access_key, or neither for a public bucket")
	case v["link_url"] != "" && !strings.HasPrefix(v["link_url"], "https://") && !strings.HasPrefix(v["link_url"], "http://"):
		return nil, connector.SettingErrorf(connector.InvalidSetting, "link_url",
			"link_url must start with https:// or http://")
	}
	bucket := s3.Locate(*endpoint, v["bucket"], v["region"], v["addressing"])
	api, err := httpapi.New(cfg, bucket.URL.String())
	if err != nil {
		return nil, err
	}
	api.Classify = classify
	api.Sign = func(req *http.Request) {
		bucket.Sign(req, s3.Credentials{
			AccessKeyID:     v["access_key_id"],
			SecretAccessKey: v["secret_access_key"],
			SessionToken:    v["session_token"],
		})
	}
	s := &source{api: api, link: strings.TrimRight(v["link_url"], "/"), recordings: cfg.Recordings}
	if folder := strings.Trim(v["folder"], "/"); folder != "" {
		s.prefix = folder + "/"
	}
	return s, nil
}

// Check implements connector.Connector. It reads one object, because listing and reading are separate permissions.
func (s *source) Check(ctx context.Context) error {
	query := s3.FirstPage(s.prefix)
	query.Set("max-keys", "20")
	p, err := s.readPage(ctx, query)
	if err != nil {
		return httpapi.Explain(err, connector.MissingScope, "access_key_id",
			"the key may not list the bucket; allow s3:ListBucket on it")
	}
	if len(p.Contents) == 0 && !p.IsTruncated && s.prefix != "" {
		return connector.SettingErrorf(connector.WrongAddress, "folder",
			"the bucket has no object below %.200q; check folder, which is case-sensitive", s.prefix)
	}
	for _, o := range p.Contents {
		if item, ok := s.item(o); ok {
			body, err := s.Fetch(ctx, item)
			if err == nil {
				return body.Close()
			}
			if connector.KindOf(err) != connector.Gone {
				return httpapi.Explain(
					err,
					connector.MissingScope,
					"access_key_id",
					"the key may list the bucket but not read its objects; allow s3:GetObject, and kms:Decrypt if they are encrypted with KMS",
				)
			}
		}
	}
	return nil
}

func (s *source) readPage(ctx context.Context, query url.Values) (p s3.Page, err error) {
	data, err := s.api.Read(ctx, httpapi.Request{URL: "/", Query: query})
	if err != nil {
		return p, err
	}
	if p, err = s3.ParsePage(data); err != nil {
		return p, httpapi.Malformed(err)
	}
	return p, nil
}

// List implements connector.Connector.
func (s *source) List(ctx context.Context, yield func(connector.Item) error) (string, error) {
	query, pages := s3.FirstPage(s.prefix), httpapi.Pages{}
	for {
		p, err := s.readPage(ctx, query)
		if err != nil {
			return "", err
		}
		for _, o := range p.Contents {
			if item, ok := s.item(o); ok {
				if err := yield(item); err != nil {
					return "", err
				}
			}
		}
		if query, err = p.NextPage(s.prefix); err != nil {
			return "", httpapi.Malformed(err)
		}
		if query == nil {
			return "", nil
		}
		if err := pages.Visit(query.Encode()); err != nil {
			return "", err
		}
	}
}

// item converts an object, unless it is a folder's marker or a skipped file.
func (s *source) item(o s3.Object) (connector.Item, bool) {
	name, below := strings.CutPrefix(o.Key, s.prefix)
	if !below || name == "" || strings.HasSuffix(name, "/") || strings.HasSuffix(name, "_$folder$") ||
		filepaths.Skips(name, s.recordings) {
		return connector.Item{}, false
	}
	item := connector.Item{
		ID:          filepaths.ID(o.Key),
		Path:        filepaths.Display(strings.TrimLeft(name, "/")),
		Ref:         o.Key,
		Size:        o.Size,
		Fingerprint: cmp.Or(strings.Trim(o.ETag, `"`), o.LastModified),
		Modified:    o.Modified(),
	}
	if s.link != "" {
		item.Link = s.link + filepaths.Escape(name)
	}
	return item, true
}

// Fetch implements connector.Connector.
func (s *source) Fetch(ctx context.Context, item connector.Item) (io.ReadCloser, error) {
	body, err := s.api.Open(ctx, httpapi.Request{URL: s3.KeyPath(item.Ref)})
	if e, ok := errors.AsType[*connector.Error](err); ok && e.Setting == "bucket" {
		return nil, err
	}
	return body, httpapi.GoneIfNotFound(err)
}
