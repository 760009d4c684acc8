package main

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

func TestOnlyANewInstallationGetsTheEnterpriseTier_L4(t *testing.T) {
	for want, fixture := range map[string]string{"enterprise": "", "starter": second + "folder.tar.zst"} {
		t.Run(want, func(t *testing.T) {
			dir := t.TempDir()
			if fixture != "" {
				unpack(t, fixture, dir)
			}
			key, config := filepath.Join(dir, "signing.key"), filepath.Join(t.TempDir(), "granary.yaml")
			check(t, os.WriteFile(config, []byte("auth: {key_file: "+key+"}"), 0o600))

			expectTier := func(tier string, flags ...string) {
				s := serve(t, currentVersion, key, append(flags, "--config", config, "--data", dir)...)
				defer s.end(nil)

				s.run("newcomer", "kb", "create", tier)
				got := s.run("newcomer", "tenant", "get")
				if !regexp.MustCompile("tier +" + tier).MatchString(got) {
					t.Errorf("want the tier %s:\n%s", tier, got)
				}
			}

			// The setting wins. At the second start, the new installation has a tenant too.
			expectTier("professional", "--tier", "professional")
			expectTier(want)
		})
	}
}
