# Starts daemons on the machine of isolate.sh, which also ends them.

if [ -z "${STATE:-}" ] || [ "$(hostname)" != machine ]; then
	echo "$0 runs only within isolate.sh; use run.sh" >&2
	exit 2
fi

# start PROGRAM ARGUMENT… logs to $STATE/logs.
start() { setsid "$@" >"$STATE/logs/$1.log" 2>&1 </dev/null & }

# await COMMAND… waits up to five minutes for the command to succeed.
await() {
	local deadline=$((SECONDS + 300))
	until "$@" >"$STATE/logs/await.log" 2>&1; do
		if ((SECONDS > deadline)); then
			tail -n 15 "$STATE"/logs/*.log >&2
			echo "gave up waiting for: $*" >&2
			exit 1
		fi
		sleep 1
	done
}
