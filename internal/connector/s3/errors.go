package s3

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"net/http"

	"granary.dev/granary/internal/connector"
)

// classify reads S3's error code, because status 403 stands for wrong credentials as well as for missing permissions.
func classify(e *connector.Error, resp *http.Response, body []byte) {
	var doc struct{ Code, Region string }
	_ = xml.Unmarshal(body, &doc) // without a code, the status decides
	set := func(kind connector.Kind, setting, message string) {
		e.Kind, e.Setting, e.Message = kind, setting, message
	}
	switch doc.Code {
	case "":
		if resp.StatusCode == http.StatusUnauthorized {
			set(connector.WrongAddress, "url",
				"the server asks for a login, which S3 does not; check that url is the S3 endpoint, not a web console")
		}
	case "InvalidAccessKeyId":
		set(connector.WrongCredentials, "access_key_id",
			"the store does not know this access key; check access_key_id and url")
	case "SignatureDoesNotMatch":
		set(connector.WrongCredentials, "secret_access_key",
			"the store rejected the signature; check secret_access_key")
	case "ExpiredToken", "InvalidToken", "TokenRefreshRequired":
		set(connector.WrongCredentials, "session_token",
			"the session token is invalid or has expired; set new credentials")
	case "RequestTimeTooSkewed":
		set(connector.Unavailable, "", "the clocks of Granary and the store differ by more than 15 minutes")
	case "NoSuchBucket":
		set(connector.WrongAddress, "bucket",
			"the store has no such bucket; check bucket, and that url does not contain it")
	case "AuthorizationHeaderMalformed",
		"PermanentRedirect",
		"TemporaryRedirect",
		"InvalidRegion",
		"IllegalLocationConstraintException":
		set(connector.WrongAddress, "region", "the bucket is in another region; check region and url")
		if region := cmp.Or(resp.Header.Get("X-Amz-Bucket-Region"), doc.Region); region != "" {
			e.Message = fmt.Sprintf("the bucket is in region %.40q; use that region and its endpoint", region)
		}
	case "InvalidObjectState":
		set(connector.Unsupported, "", "the object is archived; restore it, or exclude it")
	case "SlowDown", "RequestLimitExceeded":
		set(connector.Throttled, "", "the store is limiting requests")
	}
}
