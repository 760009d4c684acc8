package backup

import (
	"errors"
	"fmt"
	"regexp"

	"granary.dev/granary/internal/s3"
)

// Variables names the environment variables with the address and the access key of an S3-compatible store.
type Variables struct{ URL, Region, Credentials, AccessKeyID, SecretAccessKey string }

// OwnVariables returns those that only backups use.
func OwnVariables() Variables {
	return Variables{
		URL:             "GRANARY_BACKUP_BUCKET_URL",
		Region:          "GRANARY_BACKUP_BUCKET_REGION",
		Credentials:     "GRANARY_BACKUP_BUCKET_CREDENTIALS",
		AccessKeyID:     "GRANARY_BACKUP_BUCKET_ACCESS_KEY_ID",
		SecretAccessKey: "GRANARY_BACKUP_BUCKET_SECRET_ACCESS_KEY",
	}
}

// SharedVariables returns those of source files. The two sets are never mixed, so that no key goes to the wrong store.
func SharedVariables() Variables {
	return Variables{s3.EnvURL, s3.EnvRegion, s3.EnvCredentials, s3.EnvAccessKeyID, s3.EnvSecretAccessKey}
}

// AreUsed reports whether any of the variables is set.
func (v Variables) AreUsed(getenv func(string) string) bool {
	return getenv(v.URL)+getenv(v.Region)+getenv(v.Credentials)+getenv(v.AccessKeyID)+getenv(v.SecretAccessKey) != ""
}

// NewCredentialSource checks the variables, and returns the store's credentials. id and secret return the current
// access key, if there is one.
func (v Variables) NewCredentialSource(
	getenv func(string) string,
	id, secret func() string,
) (s3.CredentialSource, error) {
	source, err := s3.NewCredentialSource(getenv(v.Credentials), id, secret)
	switch {
	case getenv(v.URL) == "" || errors.Is(err, s3.ErrNoKey):
		return nil, fmt.Errorf("a backup in a bucket requires %s, %s and %s", v.URL, v.AccessKeyID, v.SecretAccessKey)
	case err != nil:
		return nil, fmt.Errorf("%s: %w", v.Credentials, err)
	}
	return source, nil
}

// NewClient completes cfg from the variables.
func (v Variables) NewClient(getenv func(string) string, cfg s3.Config) (*s3.Client, error) {
	id := func() string { return getenv(v.AccessKeyID) }
	secret := func() string { return getenv(v.SecretAccessKey) }
	source, err := v.NewCredentialSource(getenv, id, secret)
	if err != nil {
		return nil, err
	}

	cfg.Endpoint, cfg.Region = getenv(v.URL), getenv(v.Region)
	cfg.Credentials = source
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
