package containers

import (
	"strings"
	"testing"
)

func newDockerReader(t *testing.T) *reader {
	t.Helper()
	r := newReader(t, "docker")
	r.atEnd(
		`for name in $(docker ps --all --format '{{.Names}}'); do echo "== $name"; docker logs --tail 25 $name; done`,
		`docker ps --all --quiet | xargs -r docker rm --force; docker system prune --force --volumes`,
	)
	return r
}

func TestTheContainerGuide_H2_H5(t *testing.T) {
	r := newDockerReader(t)
	r.firstSearch(r.block("install", "Container", 0))
	r.addOfficeFiles()

	r.expectFailure("65532", r.current.fill("VERSION", `
		mkdir mine
		docker run --rm --volume "$PWD/mine:/var/lib/granary" granary:VERSION`))

	// The documents and the admin's token survive the way to production.
	r.expect(
		"https://kb.example.com",
		r.current.fill("VERSION", r.block("install", "Take a container to production", 0)),
	)
	r.run("granary ready --wait")
	r.findOfficeFiles()
	r.expect("/var/backups/granary/", r.block("install", "Take a container to production", 1))
}

func TestTheComposeGuide_H2_H5(t *testing.T) {
	r := newDockerReader(t)
	r.firstSearch(r.block("install", "Docker Compose", 0))
	r.addOfficeFiles()

	inFolder := r.current.fill("VERSION", "cd granary_VERSION_compose/compose\n")
	r.await(`curl --silent 127.0.0.1:9090/api/v1/query --data 'query=sum(up)' | grep '"3"'`)
	if logs := r.run(inFolder + "docker compose logs n1"); strings.Contains(logs, "audit.key_file") {
		t.Errorf("the audit key is in the database:\n%s", logs)
	}

	// The variables and the settings apply as the guide says.
	r.run(inFolder + `
		echo HF_ENDPOINT=` + r.startHub() + ` >>.env
		sed -i -E 's|^# (backup:\|  directory: /var/backups)|\1|' granary.yaml
		./setup.sh --start`)
	r.await(inFolder + "docker compose exec -T n3 granary model list | grep granite")
	r.await(inFolder + "docker compose exec -T n2 granary backup list | grep '\\.backup'")
	if backups := r.run(inFolder + "ls backups/*.backup"); strings.Count(backups, "\n") != 1 {
		t.Errorf("three nodes wrote the backups\n%s", backups)
	}

	// A mistyped setting stops one node.
	r.expectFailure("n1", inFolder+"echo 'log_levl: debug' >>granary.yaml; ./setup.sh --start")
	r.expect("vacation.md", inFolder+
		"granary search handbook vacation --server http://127.0.0.1:8081 --token-file secrets/token")
	r.run(inFolder + "sed -i /log_levl/d granary.yaml; ./setup.sh --start")
	r.findOfficeFiles()
}

func TestComposeIsUpgradedFromTheLastRelease_H2_H5(t *testing.T) {
	r := newDockerReader(t)
	old := r.released.fill("VERSION", "granary_VERSION_compose/compose")
	next := r.current.fill("NEW", "granary_NEW_compose/compose")
	expectImage := func(want release) {
		t.Helper()
		r.expect(strings.Repeat("granary:"+want.tag+"\n", 3), "docker ps --filter name=granary-n --format '{{.Image}}'")
		r.findOfficeFiles()
	}

	r.run(`
		for archive in *_compose.tar.gz; do tar -xzf $archive; done
		cd ` + old + `
		TENANT=acme ./setup.sh
		echo 'tier: unlimited' >>granary.yaml
		echo 'HF_HUB_OFFLINE=1' >>.env
		echo 'services: {n1: {ports: ["127.0.0.1:8088:8080"]}}' >compose.override.yaml
		docker compose up --detach --wait
		granary login http://127.0.0.1:8088 --token-file secrets/token`)
	r.addOfficeFiles()
	state := "cd " + old + "; sha256sum secrets/{nodes,services}/* granary.yaml; grep HF_ .env"
	before := r.run(state)

	// Neither the steps of a first installation nor an edited compose.yaml do harm.
	r.expectFailure("has a database already", next+"/setup.sh --start")
	upgrade := r.current.fill("NEW", r.released.fill("VERSION", r.block("install", "Upgrade Compose", 0)))
	r.run("cp " + old + "/compose.yaml .; echo '# mine' >>" + old + "/compose.yaml")
	r.expectFailure("was edited", upgrade)
	r.run("cp compose.yaml " + old)
	expectImage(r.released)

	r.run(upgrade + "granary login http://127.0.0.1:8088 --token-file " + old + "/secrets/token")
	expectImage(r.current)
	r.run("granary audit verify")
	if after := r.run(state); after != before {
		t.Errorf("the secrets and settings were\n%s\nand are\n%s", before, after)
	}

	r.run("cd " + old + "; echo GRANARY_IMAGE=granary:" + r.released.tag + " >>.env; ./setup.sh --start")
	expectImage(r.released)
}
