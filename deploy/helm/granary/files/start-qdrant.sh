# Starts Qdrant in the pod $SELF, which is one of $PODS. The image has bash, but no curl.
#
# A pod with an empty volume cannot tell a new installation from a lost disk. If it founded a cluster in the second case,
# the Service would lead to two. So it joins any pod that runs, and only the first founds a cluster, once all others have
# shown that they are empty too.
set -u
others=$(tr " " "\n" <<<"$PODS" | grep -vxF "$SELF")
founder=${PODS%% *}
uri=http://$SELF:6335
state=$QDRANT__STORAGE__STORAGE_PATH/raft_state.json
empty_port=6336
scratch=/qdrant/storage/placeholder

# A member has seen an election. A failed attempt to join also leaves the file, with term 0.
if grep -qs '"term":[1-9]' "$state"; then
	exec /qdrant/qdrant --uri "$uri"
fi
rm -f "$state"

is_open() { timeout 2 bash -c ": </dev/tcp/$1/$2" 2>/dev/null; }

# request HOST METHOD PATH prints the response.
request() {
	timeout 40 bash -c '
		exec 3<>"/dev/tcp/$1/6333"
		printf "%s %s HTTP/1.0\r\napi-key: %s\r\n\r\n" "$2" "$3" "$QDRANT__SERVICE__API_KEY" >&3
		cat <&3' - "$@" 2>/dev/null
}

# Qdrant refuses a peer whose address another one has. That one was this pod with its lost volume.
remove_former_self() {
	local cluster former
	cluster=$(request "$1" GET /cluster) && [[ $cluster == *'"peers"'* ]] || return
	former=$(grep -oP "\d+(?=\":\{\"uri\":\"\Q$uri\E)" <<<"$cluster") || return 0

	echo "removing peer $former, whose volume this pod has lost; run granary cluster repair-vectors afterwards"
	[[ $(request "$1" DELETE "/cluster/peer/$former?force=true&timeout=30") == *'"result":true'* ]]
}

all_others_are_empty() {
	local other
	for other in $others; do
		is_open "$other" "$empty_port" || return
	done
}

start() {
	kill -KILL "$placeholder" 2>/dev/null
	wait
	rm -rf "$scratch" "$scratch.log"
	exec /qdrant/qdrant --uri "$uri" "$@"
}

# An open port is how this pod shows that it is empty. A Qdrant outside any cluster keeps it open.
QDRANT__CLUSTER__ENABLED=false QDRANT__SERVICE__HTTP_PORT=$empty_port QDRANT__SERVICE__GRPC_PORT=6337 \
	QDRANT__STORAGE__STORAGE_PATH=$scratch /qdrant/qdrant >"$scratch.log" 2>&1 &
placeholder=$!
trap 'exit 0' TERM

echo "the volume is empty; waiting for the other pods"
while true; do
	for other in $others; do
		if is_open "$other" 6335 && remove_former_self "$other"; then
			start --bootstrap "http://$other:6335"
		fi
	done
	if [ "$SELF" = "$founder" ] && all_others_are_empty; then
		start
	fi
	if ! kill -0 "$placeholder" 2>/dev/null; then
		cat "$scratch.log"
		exit 1
	fi
	sleep 2
done
