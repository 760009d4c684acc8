package postgres

import (
	"context"
	"crypto/sha256"
)

// installationDigest is what the database stores of [Witness.Installation]. It includes the cluster's id, so it no
// longer matches once a node has taken the database for a copy.
func installationDigest(clusterID, installation string) []byte {
	sum := sha256.Sum256([]byte(clusterID + "\n" + installation))
	return sum[:]
}

// isLastInstallation reports whether an installation is the last one that has claimed the database.
func isLastInstallation(ctx context.Context, tx querier, clusterID, installation string) (is bool, err error) {
	if installation == "" {
		return false, nil
	}

	err = tx.QueryRow(ctx, `SELECT EXISTS (SELECT FROM cluster_secret WHERE name = 'installation' AND value = $1)`,
		installationDigest(clusterID, installation)).Scan(&is)
	return is, err
}

// recordInstallation replaces the last installation. Earlier ones are forgotten, because a restore drill may reuse
// their names. A node that names none, such as a worker that was added by hand, changes nothing.
func recordInstallation(ctx context.Context, tx querier, clusterID, installation string) error {
	if installation == "" {
		return nil
	}

	_, err := tx.Exec(ctx,
		`INSERT INTO cluster_secret VALUES ('installation', $1) ON CONFLICT (name) DO UPDATE SET value = $1`,
		installationDigest(clusterID, installation))
	return err
}
