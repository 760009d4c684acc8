package backup

import (
	"fmt"
	"regexp"

	"granary.dev/granary/internal/s3"
)

// Variables names the environment variables with the address and the access key of an S3-compatible store.
type Variables struct{ URL, Region, AccessKeyID, SecretAccessKey string }

// OwnVariables returns those that only backups use.
func OwnVariables() Variables {
	return Variables{
		URL:             "GRANARY_BACKUP_BUCKET_URL",
		Region:          "GRANARY_BACKUP_BUCKET_REGION",
		AccessKeyID:     "GRANARY_BACKUP_BUCKET_ACCESS_KEY_ID",
		SecretAccessKey: "GRANARY_BACKUP_BUCKET_SECRET_ACCESS_KEY",
	}
}

// SharedVariables returns those of source files. The two sets are never mixed, so that no key goes to the wrong store.
func SharedVariables() Variables {
	return Variables{s3.EnvURL, s3.EnvRegion, s3.EnvAccessKeyID, s3.EnvSecretAccessKey}
}

// AreUsed reports whether any of the variables is set.
func (v Variables) AreUsed(getenv func(string) string) bool {
	return getenv(v.URL)+getenv(v.Region)+getenv(v.AccessKeyID)+getenv(v.SecretAccessKey) != ""
}

// NewClient completes cfg from the variables.
func (v Variables) NewClient(getenv func(string) string, cfg s3.Config) (*s3.Client, error) {
	key := s3.Credentials{AccessKeyID: getenv(v.AccessKeyID), SecretAccessKey: getenv(v.SecretAccessKey)}
	if getenv(v.URL) == "" || key.AccessKeyID == "" || key.SecretAccessKey == "" {
		return nil, fmt.Errorf("a backup in a bucket requires %s, %s and %s", v.URL, v.AccessKeyID, v.SecretAccessKey)
	}

	cfg.Endpoint, cfg.Region = getenv(v.URL), getenv(v.Region)
	cfg.Credentials = func() s3.Credentials { return key }
	return s3.New(cfg)
}

// remoteLocation matches a URL, also with a slash missing, and scp's HOST:/PATH and USER@HOST:PATH. A single letter
// before the colon is a Windows drive.
var remoteLocation = regexp.MustCompile(`^\s*([\w+.-]{2,}:/+|[\w.-]+@[\w.-]+:)`)

// CheckLocalPath rejects a path that was meant to name another machine, and would become a folder on this one. The error
// quotes only its start, because a password may follow.
func CheckLocalPath(path string) error {
	if start := remoteLocation.FindString(path); start != "" {
		return fmt.Errorf("a location that starts with %q is not supported; use s3:// for any S3-compatible store, "+
			"or the path of a mounted directory (start it with ./ if it has this name)", start)
	}
	return nil
}
