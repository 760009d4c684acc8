package setup

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"granary.dev/granary/cmd/internal/devserver"
	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/gateway/auth"
)

// packagedSigningKey is where the Debian package and the image keep the signing key, because their servers can write
// nowhere else. A backup of the keys would miss it there, and a restore would delete it.
func packagedSigningKey(cfg node.Config) string { return filepath.Join(cfg.Data, signingKeyName) }

// canMoveSigningKey reports whether the file had the packaged signing key, and no other key is in its new place.
func canMoveSigningKey(file *configFile) bool {
	from, to := packagedSigningKey(file.before), filepath.Join(file.dir(), signingKeyName)
	if file.before.Auth.KeyFile != from {
		return false
	}

	_, err := os.Stat(to)
	return errors.Is(err, fs.ErrNotExist) || haveSameContent(from, to)
}

// createSigningKey copies the packaged key, so that its tokens stay valid, or else generates one.
func createSigningKey(file *configFile, cfg node.Config) error {
	return createFile(cfg.Auth.KeyFile, func() ([]byte, error) {
		packaged := packagedSigningKey(file.before)
		isDevKey := haveSameContent(packaged, filepath.Join(cfg.Data, devserver.KeyFile))
		if !canMoveSigningKey(file) || isDevKey {
			return auth.NewKeyPEM()
		}

		text, err := os.ReadFile(packaged)
		if errors.Is(err, fs.ErrNotExist) {
			return auth.NewKeyPEM()
		}
		return text, err
	})
}

// linkCopiedSigningKey replaces the packaged key with a link to its copy. Without the link, a script that issues
// tokens with the old path would create a second key there.
func linkCopiedSigningKey(cfg node.Config) (linked bool, err error) {
	packaged := packagedSigningKey(cfg)
	if !haveSameContent(packaged, cfg.Auth.KeyFile) || areSameFile(packaged, cfg.Auth.KeyFile) {
		return false, nil
	}

	target, err := filepath.Abs(cfg.Auth.KeyFile)
	if err != nil {
		return false, err
	}
	if err := os.Remove(packaged); err != nil {
		return false, err
	}
	return true, os.Symlink(target, packaged)
}
