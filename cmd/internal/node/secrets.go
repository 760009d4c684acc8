package node

import (
	"context"
	"os"

	"granary.dev/granary/internal/reload"
)

// readSecret returns the key or password in a file, and follows its changes. If file is empty, it returns that of an
// environment variable. setting names the file in errors.
func (c *Completed) readSecret(setting, file, variable string) (reload.Secret, error) {
	if file == "" {
		return c.secrets.Fixed(os.Getenv(variable)), nil
	}

	secret, err := c.secrets.ReadSecret(file, nil)
	if err != nil {
		return secret, configErrorf("%s: %w", setting, err)
	}
	return secret, nil
}

// watchSecrets reports the changes of secret files in the log and in a metric.
func (n *Node) watchSecrets(context.Context) error {
	n.cfg.secrets.SetLogger(n.log)
	return n.metrics.Files("secrets", n.cfg.secrets.Refused)
}
