// Package s3 speaks the S3 protocol. It has the addressing, signatures and listings that the S3
// connector uses with its own guarded transport, and a [Client] for the operator's bucket.
//
// It relies only on requests that all compatible stores implement alike: no conditional writes, batch deletes
// or checksum trailers. It verifies the responses to range requests, and assumes no order of listings.
// Credentials come only from the caller. The client of minio-go is not used, because it takes
// any XML document for an empty listing.
package s3

import (
	"cmp"
	"encoding/xml"
	"errors"
	"net/http"
	"net/url"
	"time"

	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// emptySHA256 is the hash of a request without a body.
const emptySHA256 = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

// Credentials are an access key. The zero value leaves requests unsigned.
type Credentials struct{ AccessKeyID, SecretAccessKey, SessionToken string }

// Bucket is the address of a bucket.
type Bucket struct {
	URL    *url.URL
	Region string
}

// IsBucketName reports whether a bucket can have the name.
func IsBucketName(name string) bool { return s3utils.CheckValidBucketName(name) == nil }

// Locate returns a bucket's address. addressing is "auto", "path" or "virtual". An empty region is
// taken from the endpoint, or is us-east-1.
func Locate(endpoint url.URL, name, region, addressing string) Bucket {
	b := Bucket{URL: &endpoint, Region: cmp.Or(region, s3utils.GetRegionFromURL(endpoint), "us-east-1")}
	if addressing == "virtual" || addressing == "auto" && s3utils.IsVirtualHostSupported(endpoint, name) {
		b.URL.Host = name + "." + endpoint.Host
	} else {
		b.URL = endpoint.JoinPath(name)
	}
	return b
}

// KeyPath returns the escaped path of an object below its bucket's URL.
func KeyPath(key string) string { return "/" + s3utils.EncodePath(key) }

// Sign signs a request. A body is covered only through the request's Content-MD5 header.
func (b Bucket) Sign(req *http.Request, c Credentials) {
	payload := emptySHA256
	if req.ContentLength > 0 {
		payload = "UNSIGNED-PAYLOAD"
	}
	req.Header.Set("X-Amz-Content-Sha256", payload)
	*req = *signer.SignV4(*req, c.AccessKeyID, c.SecretAccessKey, c.SessionToken, b.Region)
}

// Object is an entry of a listing.
type Object struct {
	Key, ETag, LastModified string
	StorageClass            string
	Size                    int64
}

// Modified returns when the object was written, or the zero time if that is unknown.
func (o Object) Modified() time.Time {
	t, _ := time.Parse(time.RFC3339, o.LastModified)
	return t
}

// Page is a response of ListObjects, in either version.
type Page struct {
	XMLName               xml.Name `xml:"ListBucketResult"`
	IsTruncated           bool
	NextContinuationToken string
	EncodingType          string
	Contents              []Object
}

// FirstPage returns the query for the start of a listing.
func FirstPage(prefix string) url.Values {
	return url.Values{"list-type": {"2"}, "prefix": {prefix}, "encoding-type": {"url"}}
}

// ParsePage decodes a listing.
func ParsePage(data []byte) (p Page, err error) {
	err = xml.Unmarshal(data, &p)
	for i := 0; err == nil && p.EncodingType == "url" && i < len(p.Contents); i++ { // many stores ignore encoding-type
		p.Contents[i].Key, err = url.QueryUnescape(p.Contents[i].Key)
	}
	return p, err
}

// NextPage returns the query for the page after p, or nil at the end.
func (p Page) NextPage(prefix string) (url.Values, error) {
	query := FirstPage(prefix)
	switch {
	case !p.IsTruncated:
		return nil, nil
	case p.NextContinuationToken != "":
		query.Set("continuation-token", p.NextContinuationToken)
	case len(p.Contents) > 0: // the store has only the first version of the listing
		query.Del("list-type")
		query.Set("marker", p.Contents[len(p.Contents)-1].Key)
	default:
		return nil, errors.New("a truncated listing does not say how to continue")
	}
	return query, nil
}
