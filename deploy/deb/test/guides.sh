#!/usr/bin/env bash
# H4, L4: runs the code blocks of the installation and production guides as they are written, from the Debian
# package to a backup and a restore. deploy/packages.sh starts it in a disposable system, in a folder with the
# guides and the package. With the argument "trial", the data comes from a development server.
set -euo pipefail
shopt -s inherit_errexit
[ -e granary_VERSION_amd64.deb ] || { echo "run this with deploy/packages.sh" >&2 && exit 2; }

# block GUIDE HEADING N prints the Nth code block below a heading, and fails if there is none.
block() {
	awk -v heading="## $2" -v wanted="$3" '
		/^## / { below = $0 == heading }
		below && /^```/ { inside = !inside; count += inside; next }
		below && inside && count == wanted { print; found = 1 }
		END { exit !found }' "$1.md"
}

# The reader has two terminals: their own, and a shell of the server's user, which keeps its variables.
as_reader() { bash -e -o pipefail -c "$(cat)" </dev/null; }
as_server() {
	local shell
	shell=$(block production "Prepare the Debian package" 2)
	$shell -e -o pipefail -c "[ ! -e exports ] || . ./exports; $(cat); export -p >exports" </dev/null
}

expect() {
	local output
	output=$(cat)
	grep -E "$1" <<<"$output" || { echo "missing \"$1\" in: $output" >&2 && exit 1; }
}

add_first_document() { echo "Oats stay dry in silo seven." | granary doc add handbook - --name oats.md --wait; }

if [ "${1:-}" = trial ]; then
	block install "Debian and Ubuntu" 1 | sed -n 1p | as_reader
	block production "Prepare the Debian package" 1 | as_reader

	granary serve --dev >>/tmp/server.log 2>&1 &
	granary ready --wait --timeout 3m
	granary kb create handbook
	add_first_document
	granary key create app --role admin >token
	kill $! && wait $!

	block production "Bring your data" 2 | as_reader
else
	block install "Debian and Ubuntu" 1 | as_reader
	granary tenant get | expect '^tier +enterprise'
	add_first_document
	block production "Prepare the Debian package" 1 | as_reader
fi

block production "Create the keys" 1 | as_server | expect https://kb.example.com/console/invitation
block production "Back up the master key" 1 | as_server
block production "Install a TLS certificate" 1 | as_server
block production "Start the server" 2 | as_reader

block production "Configure nginx" 1 >/etc/nginx/conf.d/granary.conf
nginx
trap 'nginx -s stop' EXIT
block production "Create a tenant and an API key" 1 | as_server
block production "Verify the deployment" 1 | as_server | expect "sixteen weeks"

# An upgrade of the package must keep what granary init has written.
dpkg --install granary_VERSION_amd64.deb
block production "Back up and restore" 1 | as_server

sudo systemctl stop granary
rm /etc/granary/*.key
block production "Back up and restore" 2 | as_server
block production "Start the server" 2 | as_reader
block production "Back up and restore" 3 | as_server

# Credentials from before and after granary init find their documents.
echo "granary search handbook leave --token-file backend.key" | as_server | expect "sixteen weeks"
granary search handbook oats --server http://127.0.0.1:8080 --token-file token | expect "silo seven"
sudo systemctl stop granary
