package setup

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/devserver"
	"granary.dev/granary/cmd/internal/node"
)

const defaultListen = "127.0.0.1:8080"

// planConfig returns the configuration file as it will be saved. A flag overrides the file, and the file a default.
func planConfig(o options) (*configFile, error) {
	// A service manager starts the server in another directory.
	for _, path := range []*string{&o.config, &o.data, &o.certFile, &o.keyFile} {
		if *path == "" {
			continue
		}
		var err error
		if *path, err = filepath.Abs(*path); err != nil {
			return nil, err
		}
	}

	file, err := readConfigFile(o.config)
	if err != nil {
		return nil, err
	}
	applyFlags(file, o)

	cfg, err := file.parse()
	switch {
	case err != nil:
		return nil, err
	case cfg.Data == "":
		return nil, cmdutil.Usagef("--data is required: name a new directory, or that of your development server")
	case cfg.PublicURL == "":
		return nil, cmdutil.Usagef("--url is required: links start with it, such as https://kb.example.com")
	}

	applyDefaults(file, cfg)
	return file, chooseKeyFiles(file, cfg)
}

func applyFlags(file *configFile, o options) {
	for _, flag := range []struct{ setting, value string }{
		{"data", o.data},
		{"public_url", o.url},
		{"listen", o.listen},
		{"tier", o.tier},
		{"tls.cert_file", o.certFile},
		{"tls.key_file", o.keyFile},
	} {
		if flag.value != "" {
			file.set(flag.setting, flag.value)
		}
	}

	if len(o.proxies) > 0 {
		file.set("trusted_proxies", o.proxies)
		if !file.has("tls.cert_file") {
			file.set("tls.upstream", true)
		}
	}
	if o.allowLoopback {
		file.set("fetch.allow_loopback", true)
	}
}

func applyDefaults(file *configFile, cfg node.Config) {
	if cfg.Dev {
		file.set("dev", false)
	}
	if cfg.Listen == "" {
		file.set("listen", defaultListen)
	}
	if cfg.Tier == "" {
		file.set("tier", string(node.NewInstallationTier))
	}

	// An existing file may serve tenants that their first token creates.
	if !file.exists() {
		file.set("log_format", "json")
		file.set("tenants.refuse_unknown", true)
	}
}

// chooseKeyFiles names a file beside the configuration for each key that has no setting yet.
func chooseKeyFiles(file *configFile, cfg node.Config) error {
	devKey := filepath.Join(cfg.Data, devserver.KeyFile)
	signingKey := cfg.Auth.KeyFile
	if signingKey == "" || haveSameContent(signingKey, devKey) || canMoveSigningKey(file) {
		signingKey = filepath.Join(file.dir(), signingKeyName)
		file.set("auth.key_file", signingKey)
	}
	for _, path := range slices.Concat(cfg.Auth.OldKeyFiles, []string{signingKey}) {
		if haveSameContent(path, devKey) {
			return fmt.Errorf("%s is the development server's signing key, so its tokens would keep working; "+
				"delete the file, take it out of auth.old_key_files, and run this command again", path)
		}
	}

	if cfg.Encryption.MasterKeyFile == "" && cfg.Encryption.KMSURI == "" && os.Getenv(node.MasterKeyEnv) == "" {
		file.set("encryption.master_key_file", filepath.Join(file.dir(), masterKeyName))
	}
	if cfg.Audit.KeyFile == "" {
		file.set("audit.key_file", filepath.Join(file.dir(), auditKeyName))
	}
	return nil
}
