package s3

import (
	"context"
	"encoding/xml"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"
)

var errEndlessListing = errors.New("the store repeats a page of a listing")

// List calls visit with each page of the objects whose keys start with prefix, in any order.
func (c *Client) List(ctx context.Context, prefix string, visit func([]Object) error) error {
	prefix = c.prefix + prefix
	for query, seen := FirstPage(prefix), map[string]bool{}; query != nil; {
		if seen[query.Encode()] {
			return errEndlessListing
		}
		seen[query.Encode()] = true
		data, _, err := c.call(ctx, request{method: http.MethodGet, query: query})
		if err != nil {
			return err
		}
		page, err := ParsePage(data)
		if err != nil {
			return errMalformed
		}
		if query, err = page.NextPage(prefix); err != nil {
			return err
		}
		var objects []Object
		for _, o := range page.Contents {
			if strings.HasPrefix(o.Key, prefix) {
				o.Key = o.Key[len(c.prefix):]
				objects = append(objects, o)
			}
		}
		if err := visit(objects); err != nil {
			return err
		}
	}
	return nil
}

// Upload is an unfinished multipart upload.
type Upload struct {
	Key       string
	ID        string `xml:"UploadId"`
	Initiated time.Time
}

// Uploads lists the unfinished multipart uploads whose keys start with prefix.
func (c *Client) Uploads(ctx context.Context, prefix string) (list []Upload, err error) {
	prefix = c.prefix + prefix
	query := url.Values{"uploads": {""}, "prefix": {prefix}}
	for seen := map[string]bool{}; !seen[query.Encode()]; {
		seen[query.Encode()] = true
		var page struct {
			XMLName            xml.Name `xml:"ListMultipartUploadsResult"`
			IsTruncated        bool
			NextKeyMarker      string
			NextUploadIDMarker string `xml:"NextUploadIdMarker"`
			Upload             []Upload
		}
		err := c.callXML(ctx, request{method: http.MethodGet, query: query}, &page)
		if err != nil && !HasCode(err, "NoSuchUpload") { // some stores return this if the bucket never had an upload
			return nil, err
		}
		for _, u := range page.Upload {
			if strings.HasPrefix(u.Key, prefix) {
				u.Key = u.Key[len(c.prefix):]
				list = append(list, u)
			}
		}
		if !page.IsTruncated {
			return list, nil
		}
		query.Set("key-marker", page.NextKeyMarker)
		query.Set("upload-id-marker", page.NextUploadIDMarker)
	}
	return nil, errEndlessListing
}

// AbortUpload discards a multipart upload, if it exists.
func (c *Client) AbortUpload(ctx context.Context, u Upload) error {
	_, _, err := c.call(ctx, request{method: http.MethodDelete, key: u.Key, query: url.Values{"uploadId": {u.ID}}})
	if HasCode(err, "NoSuchUpload") {
		return nil
	}
	return err
}

// Retention describes the settings that make a bucket keep objects after their deletion.
type Retention struct {
	Versioning bool // enabled, or suspended with earlier versions left
	ObjectLock bool
	// SoftDelete is set for Google Cloud Storage. It keeps deleted objects for seven days by default, and its S3
	// API does not report whether that was turned off.
	SoftDelete bool
	Unknown    bool // the access key may not read these settings
}

// Retention reads the bucket's settings. A store that lacks a feature counts as not using it.
func (c *Client) Retention(ctx context.Context) (r Retention, err error) {
	var doc struct{ Status, ObjectLockEnabled string }
	for _, setting := range []string{"versioning", "object-lock"} {
		// A store that does not know the setting responds with a listing.
		data, header, err := c.call(ctx, request{method: http.MethodGet, query: url.Values{setting: {""}}})
		if err != nil && !IsRejection(err) {
			return r, err
		}
		r.Unknown = r.Unknown || HasCode(err, "AccessDenied")
		r.SoftDelete = r.SoftDelete || c.isGoogle(header)
		_ = xml.Unmarshal(data, &doc) // any other response has neither field
	}
	r.Versioning, r.ObjectLock = doc.Status != "", doc.ObjectLockEnabled == "Enabled"
	return r, nil
}

// isGoogle recognizes Google Cloud Storage by its host or, behind a proxy, by a header of its responses.
func (c *Client) isGoogle(response http.Header) bool {
	return strings.HasSuffix(c.bucket.URL.Hostname(), ".googleapis.com") || response.Get("X-Guploader-Uploadid") != ""
}
