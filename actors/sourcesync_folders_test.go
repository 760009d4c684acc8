package actors_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const driveFolder = "connector://drive/"

func (c *client) restrictDriveFolder(folder string) {
	rule := &granaryv1.AccessRule{Allow: []*granaryv1.AllowList{{Principals: []string{"user:" + folder}}}}
	set := &granaryv1.SetFolderAccessRequest{
		Folder: driveFolder + folder,
		Change: &granaryv1.SetFolderAccessRequest_Access{Access: rule},
	}
	c.must(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_SetFolderAccess{SetFolderAccess: set}})
}

// carriedRules lists the folders that have another one's rule, as "new=old".
func (c *client) carriedRules() string {
	list := &granaryv1.ListFoldersRequest{Recursive: true, PageSize: 100}
	reply := c.must(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListFolders{ListFolders: list}})

	var carried []string
	for _, f := range reply.GetFolders().GetFolders() {
		folder := strings.TrimPrefix(f.GetPath(), driveFolder)
		for _, allowed := range f.GetAccess().GetAllow() {
			from := strings.TrimPrefix(allowed.GetPrincipals()[0], "user:")
			if from != folder || len(f.GetAccess().GetAllow()) > 1 {
				carried = append(carried, folder+"="+from)
			}
		}
	}
	slices.Sort(carried)
	return strings.Join(carried, " ")
}

// replaceFiles gives the drive these paths, each with a text of its own. An id is the path or its position.
func (d *fakeDrive) replaceFiles(paths string, hasStableIDs bool) {
	for id := range d.files {
		d.remove(id)
	}
	for i, path := range strings.Fields(paths) {
		id := path
		if hasStableIDs {
			id = fmt.Sprint(i)
		}
		d.put(id, driveFile{path: path + ".txt", text: "text of " + path, readers: []string{"everyone"}})
	}
}

func TestARuleFollowsAFolderThatIsRenamedInTheSource_M10(t *testing.T) {
	for _, tc := range []struct {
		name, rules, before, after, want string
		warns                            bool
	}{
		{"renamed", "hr", "hr/a hr/y/b", "people/a people/y/b people/new menu/c", "people=hr", false},
		{"another letter case", "hr", "HR/a", "people/a", "people=hr", false},
		{"moved", "hr", "hr/a pub/b", "pub/hr/a pub/b", "pub/hr=hr", false},
		{"archived", "hr", "hr/a hr/b", "old/a old/b hr/c", "old=hr", false},
		{"parent renamed", "co/x co/y co/z", "co/x/a co/y/a", "f/x/a f/y/a", "f/x=co/x f/y=co/y f/z=co/z", false},
		{"subfolder moved", "hr hr/y", "hr/a hr/y/b hr/z/c", "hr/a y/b z/c", "y=hr y=hr/y z=hr", false},
		{"target with a rule", "hr people", "hr/a", "people/a", "people=hr people=people", false},
		{"file to an open folder", "hr", "hr/a hr/b pub/c", "pub/a hr/b pub/c pub/d", "", false},
		{"file to a new folder", "hr", "hr/a hr/b", "pub/a hr/b pub/d", "", false},
		{"namesake", "hr", "hr/a", "hr/a pub/a", "", false},
		{"merged", "hr", "hr/a pub/c", "pub/a pub/c", "", true},
		{"files renamed too", "hr", "hr/a", "people/b", "", true},
	} {
		for _, hasIDs := range []bool{false, true} {
			t.Run(fmt.Sprint(tc.name, ", ids ", hasIDs), func(t *testing.T) {
				withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
					c := env.connected()
					for folder := range strings.FieldsSeq(tc.rules) {
						c.restrictDriveFolder(folder)
					}
					env.drive.replaceFiles(tc.before, hasIDs)
					c.run(true, false)

					env.drive.replaceFiles(tc.after, hasIDs)
					run := c.run(true, hasIDs)
					warns := strings.Contains(fmt.Sprint(run.GetNotes()), "missing in the source")
					if got := c.carriedRules(); got != tc.want || warns != tc.warns {
						t.Errorf("rules %q, want %q, after %v", got, tc.want, run)
					}
					c.wantMirror("after the change")
				})
			})
		}
	}
}

func TestANewFolderWaitsForACompleteListing_M10(t *testing.T) {
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.connected()
		c.restrictDriveFolder("hr")
		env.drive.replaceFiles("hr/a", true)
		c.run(true, false)

		env.drive.replaceFiles("people/a people/new", true)
		env.drive.put("0", driveFile{path: "people/a.txt", text: "text of hr/a", readers: []string{"user:ann"}})
		steps := 0
		env.drive.failWith(func(_ context.Context, step string) error {
			if step == "list" {
				if steps++; steps > 2 {
					return errOutage
				}
			}
			return nil
		})
		c.run(true, false)
		got := c.mirrored()
		if len(got) != 1 || !strings.HasPrefix(got["0"], "hr/a") || !strings.HasSuffix(got["0"], "[user:ann]") {
			t.Errorf("after a failed listing: %v", got)
		}

		env.drive.failWith(nil)
		c.run(true, false)
		c.wantMirror("after a complete listing")
		if run := c.run(true, false); c.carriedRules() != "people=hr" || len(run.GetNotes()) > 0 {
			t.Errorf("rules %q after %v", c.carriedRules(), run)
		}
	})
}
