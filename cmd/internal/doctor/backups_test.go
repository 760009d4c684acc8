package doctor

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// podMounts has a root that is listed late, as on some machines.
const podMounts = `23 28 0:24 / /dev/shm rw - tmpfs shm rw
28 1 0:90 / / ro,relatime master:1 - overlay overlay rw,lowerdir=/a,upperdir=/b
30 28 8:1 /srv/n1 /data rw - ext4 /dev/sda1 rw
31 28 8:1 /var/lib/kubelet/pods/7/volumes/kubernetes.io~empty-dir/scratch /scratch rw - ext4 /dev/sda1 rw
32 28 8:16 / /volume rw shared:2 master:3 - xfs /dev/sdb rw
33 28 8:1 /srv/n1-backups /bind rw - ext4 /dev/sda1 rw
34 28 8:1 /srv/n1/backups /alias rw - ext4 /dev/sda1 rw
35 30 0:50 /srv/n1 /data/nfs rw - nfs4 server:/export rw
36 28 0:91 /var/local/disk /local rw - overlay overlay rw
37 28 0:25 / /my\040ram rw - tmpfs tmpfs rw
38 28 0:26 / /covered rw - tmpfs tmpfs rw
39 38 8:32 / /covered rw - ext4 /dev/sdc rw
`

func TestOnlyFoldersThatWillVanishAreReported_O4_H5(t *testing.T) {
	for dir, want := range map[string]string{
		"/data":            "inside the data",
		"/data/backups":    "inside the data",
		"/alias":           "inside the data",
		"/scratch/backups": "emptyDir",
		"/dev/shm/backups": "tmpfs",
		"/my ram":          "tmpfs",
		"/var/backups":     "container's own",
		"/volume2":         "container's own",

		"/volume/backups": "",
		"/bind":           "",
		"/data/nfs":       "",
		"/local":          "",
		"/covered":        "",
	} {
		if got := folderRisk(
			parseMounts(podMounts),
			dir,
			"/data",
		); !strings.Contains(got, want) ||
			want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", dir, got, want)
		}
	}
}

func TestLinksToAndFromTheDataDirectoryAreFollowed_O4(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, err := range []error{
		os.Mkdir("data", 0o700),
		os.Mkdir("data-backups", 0o700),
		os.Symlink("data", "inward"),
		os.Symlink("../data-backups", filepath.Join("data", "outward")),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}

	for dir, want := range map[string]bool{"inward/not/yet": true, "data/outward/new": false, "data-backups": false} {
		for _, data := range []string{"data", "inward"} {
			if risk := folderRisk(nil, resolve(dir), resolve(data)); (risk != "") != want {
				t.Errorf("%s with the data in %s: %q", dir, data, risk)
			}
		}
	}
}

func TestBackupsAreJudgedForTheWholeCluster_O4_H5(t *testing.T) {
	type answer = *nodev1.NodeDiagnosis
	sees := func(newest int64) answer {
		at := timestamppb.New(time.Unix(1, newest))
		return &nodev1.NodeDiagnosis{Backups: &nodev1.BackupView{Directory: "/b", Listed: true, Newest: at}}
	}
	var (
		none         = &nodev1.NodeDiagnosis{Backups: &nodev1.BackupView{}}
		external     = &nodev1.NodeDiagnosis{Backups: &nodev1.BackupView{External: true}}
		empty        = &nodev1.NodeDiagnosis{Backups: &nodev1.BackupView{Directory: "/b", Listed: true}}
		unreadable   = &nodev1.NodeDiagnosis{Backups: &nodev1.BackupView{Directory: "/b"}}
		oldWithout   = &nodev1.NodeDiagnosis{Findings: []*v1.Finding{{Check: "disk"}}}
		oldScheduler = &nodev1.NodeDiagnosis{Findings: []*v1.Finding{{Check: "backups"}}}
	)

	for name, c := range map[string]struct {
		first, again []answer // again defaults to first
		isDev        bool
		warning      string
	}{
		"nobody":            {first: []answer{none, oldWithout}, warning: "no running node"},
		"development":       {first: []answer{none}, isDev: true},
		"external":          {first: []answer{none, external}},
		"exactly one":       {first: []answer{none, sees(1)}},
		"earlier release":   {first: []answer{none, oldScheduler}},
		"no answer":         {first: []answer{none, nil}},
		"shared":            {first: []answer{sees(1), sees(1), unreadable}},
		"separate":          {first: []answer{sees(1), sees(2), sees(1)}, warning: "0, 2 (/b); 1 (/b)"},
		"one sees none":     {first: []answer{sees(1), empty}, warning: "each other's"},
		"written meanwhile": {first: []answer{sees(1), sees(2)}, again: []answer{sees(2), sees(2)}},
	} {
		if c.again == nil {
			c.again = c.first
		}
		s := &Service{
			IsDev: c.isDev,
			Ask: func(_ context.Context, node string, _ *nodev1.DiagnoseNode) (answer, error) {
				return c.again[node[0]-'0'], nil
			},
		}
		var nodes []nodeBackups
		for i, diagnosis := range c.first {
			nodes = append(nodes, backupsOf(string(rune('0'+i)), diagnosis))
		}

		var got string
		for _, f := range Run(t.Context(), s.backupChecks(nodes), nil) {
			if f.GetSeverity() == v1.FindingSeverity_FINDING_SEVERITY_WARNING && f.GetFix() != "" {
				got += f.GetMessage()
			}
		}
		if !strings.Contains(got, c.warning) || c.warning == "" && got != "" {
			t.Errorf("%s: got %q, want %q", name, got, c.warning)
		}
	}
}
