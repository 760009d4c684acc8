# Installs what tests need; no test installs anything itself. Source it in the repository's root, and call
# `provide TOOL…`. For each tool, a function provide_TOOL finds or installs it, and exports the variables that lead
# the tests to it, or that make them fail instead of skip.
#
# Debian packages are installed as root, or with a sudo that asks for no password. Everything else goes into build/.

# provide goes on without a tool that is not to be had. Its tests are then skipped, and named in the summary.
provide() {
	local tool
	for tool in "$@"; do
		"provide_$tool" >&2 || echo "setup: $tool is not available here" >&2
	done
}

has() { command -v "$1" >/dev/null 2>&1; }

as_root() {
	if [ "$(id -u)" -eq 0 ]; then "$@"; else sudo -n "$@"; fi
}

can_install() { has apt-get && as_root true 2>/dev/null; }

apt_get() {
	as_root env DEBIAN_FRONTEND=noninteractive apt-get -y -qq --no-install-recommends \
		-o DPkg::Lock::Timeout=300 -o Dpkg::Options::=--force-confold "$@"
}

# install_packages PACKAGE… ends the run if an installation fails, so that CI cannot pass with fewer tests.
install_packages() {
	if ! can_install; then
		echo "setup: install these Debian packages, or their equivalents: $*"
		return 1
	fi
	echo "setup: installing the Debian packages $*"
	apt_get install "$@" || { apt_get update && apt_get install "$@"; } || exit 1
}

# need PROGRAM PACKAGE…
need() { has "$1" || install_packages "${@:2}"; }

# unpack_packages PATH TARGET PACKAGE… takes a path out of Debian packages. No service is installed, or started.
unpack_packages() (
	has apt-get || return
	local path=$1 target=$PWD/$2 package
	shift 2
	echo "setup: unpacking the Debian packages $* into build/"

	scratch=$(mktemp -d) || return
	trap 'rm -rf "$scratch"' EXIT
	mkdir -p build && cd "$scratch" && chmod 755 . || return

	apt-get download -qq "$@" || { apt_get update && apt-get download -qq "$@"; } || return
	for package in *.deb; do
		dpkg-deb -x "$package" root || return
	done
	mv root/$path "$target" # the path may be a pattern
)

# The race detector needs a C compiler.
provide_compiler() { need "${CC:-gcc}" gcc libc6-dev; }

provide_shell_tools() { need curl curl && need jq jq && need git git; }

has_postgres() {
	[ -n "${GRANARY_TEST_POSTGRES_BIN:-}" ] || has initdb || compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null
}

# install_postgres CONFIGURATION installs postgresql-common first, to disable the cluster that the main package
# would create and start.
install_postgres() {
	if can_install; then
		install_packages postgresql-common
		as_root sed -i -e '$a create_main_cluster = false' -e '/^ *create_main_cluster/d' "$1" || exit 1
	fi
	install_packages postgresql
}

provide_postgres() {
	has_postgres || install_postgres /etc/postgresql-common/createcluster.conf || return
	export GRANARY_TEST_REQUIRE_POSTGRES=1
}

# redis-tools has the server under another name, and starts no service.
provide_redis() {
	has redis-server || [ -x /usr/bin/redis-check-rdb ] || install_packages redis-tools || return
	export GRANARY_TEST_REQUIRE_REDIS=1
}

provide_prometheus() {
	{ has prometheus && has promtool; } || [ -x build/promtool ] ||
		unpack_packages 'usr/bin/prom*' build prometheus || return
	export GRANARY_TEST_REQUIRE_PROMETHEUS=1
}

provide_browser() { need "${CHROMIUM:-chromium-headless-shell}" chromium-headless-shell fonts-liberation || has chromium; }

provide_tesseract() { need tesseract tesseract-ocr && export GRANARY_TEST_REQUIRE_TESSERACT=1; }

provide_ffmpeg() { need ffmpeg ffmpeg && export GRANARY_TEST_REQUIRE_FFMPEG=1; }

# Some tests mount small disks, or put servers into network namespaces and control groups.
provide_root() { [ "$(id -u)" -eq 0 ] && export GRANARY_TEST_PRIVILEGED=1 && need ip iproute2; }

# rclone is a real server of S3 and WebDAV. Debian's is too old to serve S3.
provide_rclone() {
	[ -z "${GRANARY_TEST_RCLONE:-}" ] || return 0
	if [ ! -x build/rclone/bin/rclone ]; then
		has micromamba || return
		echo "setup: installing rclone from conda-forge into build/"
		micromamba create -y -q -p "$PWD/build/rclone" -c conda-forge rclone >/dev/null || return
	fi
	export GRANARY_TEST_RCLONE=$PWD/build/rclone/bin/rclone
}

# The chart is tested with Helm and a real control plane.
provide_kubernetes() {
	[ -z "${GRANARY_KUBE_PROGRAMS:-}" ] || return 0
	if [ ! -x build/kubernetes/bin/helm ]; then
		has micromamba || return
		echo "setup: installing Helm and the Kubernetes control plane from conda-forge into build/"
		micromamba create -y -q -p "$PWD/build/kubernetes" -c conda-forge \
			kubernetes-helm kubernetes-server kubernetes-client etcd >/dev/null || return
	fi
	export GRANARY_KUBE_PROGRAMS=$PWD/build/kubernetes/bin
}

# The SQL and IMAP connectors are tested against MariaDB, PgBouncer and Dovecot. A small system lacks their libraries.
provide_connector_servers() {
	[ -z "${GRANARY_TEST_SERVERS:-}" ] || return 0
	if [ ! -x build/servers/usr/sbin/pgbouncer ]; then
		rm -rf build/servers
		unpack_packages '' build/servers mariadb-server-core mariadb-server dovecot-core dovecot-imapd pgbouncer \
			libaio1 libc-ares2 libcap2 libevent-2.1-7 libnuma1 libsodium23 libunwind8 liburing2 libwrap0 || return
	fi
	export GRANARY_TEST_SERVERS=$PWD/build/servers
}

provide_nginx() {
	if [ -z "${GRANARY_TEST_NGINX:-}" ] && ! has nginx; then
		[ -x build/nginx ] || unpack_packages usr/sbin/nginx build/nginx nginx || return
		export GRANARY_TEST_NGINX=$PWD/build/nginx
	fi
}

# tool_folder PROGRAM FILE… -- COMMAND… prints a cached folder with copies of the files and the packages
# that the command installed there. deploy/e2e/tools_test.go finds it by the same hash.
tool_folder() {
	local program=$1 files=() dir
	shift
	while [ "$1" != -- ]; do
		files+=("$1")
		shift
	done
	shift

	dir=$PWD/build/tools/$program-$(cat "${files[@]}" | sha256 | cut -c 1-12)
	if [ ! -e "$dir/installed" ]; then
		echo "setup: installing ${files[0]} into build/tools" >&2
		rm -rf "$dir"
		mkdir -p "$dir"
		cp "${files[@]}" "$dir"
		(cd "$dir" && "$@") >"$dir/log" 2>&1 || { tail -n 3 "$dir/log" >&2 && return 1; }
		touch "$dir/installed"
	fi
	echo "$dir"
}

sha256() { if has sha256sum; then sha256sum; else shasum -a 256; fi; }

has_node() { node --eval 'process.exit(parseInt(process.versions.node) < 20 ? 1 : 0)' 2>/dev/null; }

has_pip() { python3 -m pip --version >/dev/null 2>&1; }

requirements=deploy/e2e/testdata/tools

# node_packages FOLDER installs the folder's package.json, and prints where.
node_packages() {
	has_node && tool_folder node "$1/package.json" "$1/package-lock.json" -- \
		npm ci --no-audit --no-fund --ignore-scripts --silent
}

# uv needs two CPU seconds where pip needs thirty.
uv_folder() {
	tool_folder python3 "$requirements/uv.txt" -- \
		python3 -m pip install --quiet --disable-pip-version-check --no-compile --target . -r uv.txt
}

# python_packages NAME installs the requirements NAME.txt, and prints where.
python_packages() {
	local uv
	uv=$(uv_folder) && tool_folder python3 "$requirements/$1.txt" -- \
		"$uv/bin/uv" pip install --quiet --no-cache --no-config --target . -r "$1.txt" "${@:2}"
}

registries_answer() {
	has_node && npm view typescript version && python3 -m pip download --no-deps --dest build/tools typing-extensions
} >/dev/null 2>&1

# The packages of Granary's clients, of OpenAI's, MCP's and SCIM's, and of the browser tests.
provide_sdks() {
	has_pip || install_packages python3-pip || true

	local missing=0 name
	for name in clients/typescript "$requirements/mcp" "$requirements/openai"; do
		node_packages "$name" >/dev/null || missing=1
	done
	for name in clients openai scim ${GRANARY_TEST_MCP:+mcp mcp-former}; do
		python_packages "$name" >/dev/null || missing=1
	done
	deploy/console.sh tools || missing=1

	# Where the registries answer, a package that cannot be installed is a fault, and its tests must fail.
	if [ "$missing" -eq 0 ] || registries_answer; then
		export GRANARY_TEST_REQUIRE_TOOLS=1
	fi
	return "$missing"
}

# The long tier transcribes synthesized speech with whisper.cpp and the smallest Whisper model.
provide_whisper() {
	need espeak-ng espeak-ng || return
	[ -z "${GRANARY_TEST_WHISPER:-}" ] || return 0

	local dir=$PWD/build/whisper
	if [ ! -f "$dir/ggml-tiny.bin" ]; then
		has micromamba || return
		echo "setup: installing whisper.cpp from conda-forge into build/, with openai/whisper-tiny from Hugging Face"
		micromamba create -y -q -p "$dir" -c conda-forge whisper.cpp=1.8.3 >/dev/null &&
			python3 -m pip install --quiet --disable-pip-version-check --target "$dir/numpy" numpy &&
			PYTHONPATH=$dir/numpy python3 deploy/whisper-model.py openai/whisper-tiny "$dir/ggml-tiny.bin" || return
	fi
	export GRANARY_TEST_WHISPER=$dir
}

# The long tier checks the context window with a real Ollama and a tiny model.
provide_ollama() {
	[ -z "${GRANARY_TEST_OLLAMA:-}" ] || return 0

	local dir=$PWD/build/ollama model=HuggingFaceTB/SmolLM2-135M-Instruct
	if [ ! -e "$dir/installed" ]; then
		has micromamba || return
		echo "setup: installing Ollama from conda-forge into build/, with $model from Hugging Face"
		micromamba create -y -q -p "$dir" -c conda-forge 'ollama=0.24.0=cpu*' >/dev/null || return
		python3 deploy/ollama-model.py "$model" "$dir/model" || return
		touch "$dir/installed"
	fi
	export GRANARY_TEST_OLLAMA=$dir
}

# The long tier measures vector search against Qdrant's own engine. This version is that of Qdrant 1.17.1.
provide_qdrant_engine() {
	[ -z "${GRANARY_TEST_QDRANT_ENGINE:-}" ] || return 0

	local dir=$PWD/build/qdrant-edge-0.6.0
	if [ ! -d "$dir" ]; then
		has_pip || return
		echo "setup: installing qdrant-edge-py from PyPI into build/"
		python3 -m pip install --quiet --disable-pip-version-check --target "$dir" qdrant-edge-py==0.6.0 || return
	fi
	export GRANARY_TEST_QDRANT_ENGINE=$dir
}

# The long tier signs in to the console through a real Keycloak, which needs Java.
provide_keycloak() {
	[ -z "${GRANARY_TEST_KEYCLOAK:-}" ] || return 0

	local version=26.7.3
	local dir=$PWD/build/keycloak-$version
	if [ ! -d "$dir" ]; then
		has mvn || return
		echo "setup: installing Keycloak from Maven Central into build/"
		mvn --quiet --batch-mode dependency:copy -DoutputDirectory=build \
			-Dartifact="org.keycloak:keycloak-quarkus-dist:$version:tar.gz" &&
			tar -xzf "build/keycloak-quarkus-dist-$version.tar.gz" -C build || { rm -rf "$dir" && return 1; }
	fi
	export GRANARY_TEST_KEYCLOAK=$dir
}

# The long tier chats in a real Open WebUI, which needs Python 3.11 or 3.12. Its list leaves out the dependencies that
# only run local models, which would take several gigabytes.
provide_open_webui() {
	need ip iproute2 && deploy/console.sh tools && python_packages open-webui --no-deps >/dev/null
}
