#!/usr/bin/env bash
# isolate.sh COMMAND… runs a command on an imitated machine, on which a container engine or a kubelet can do as it likes.
# It has its own processes, mounts, cgroups and network, and no route out. When the command ends, nothing is left.
#
# The command gets a scratch folder in $STATE, and the machine's address in $NODE_IP. run.sh sets $TOOLS and $IMAGES.
set -euo pipefail

hierarchies=(blkio cpu cpuacct cpuset devices freezer memory pids systemd)

# A line for each hierarchy that is mounted: its mount point, and the caller's cgroup in it. Several may share a mount.
callers_cgroups() {
	local name
	for name in "${hierarchies[@]}"; do
		echo "$(realpath "/sys/fs/cgroup/$name")$(grep -E "[:,=]$name[:,]" /proc/self/cgroup | cut -d : -f 3-)"
	done | sort -u
}

outside() {
	# Not in TMPDIR, which may be in memory, or in a folder that is overlaid below.
	STATE=$(mktemp -d /tmp/granary-deploy.XXXXXX)
	chmod 755 "$STATE"
	cgroups=()
	trap clean_up EXIT
	trap 'exit 130' INT TERM

	# These are below the caller's cgroups, whose limits therefore still apply.
	local parent
	for parent in $(callers_cgroups); do
		cgroups+=("${parent%/}/${STATE##*/}")
		mkdir "${cgroups[-1]}"
		if [ -e "$parent/cpuset.cpus" ]; then # a new cpuset has no CPUs
			cp "$parent"/cpuset.{cpus,mems} "${cgroups[-1]}"
		fi
	done

	# In the background, so that a signal reaches the trap at once.
	(
		for cgroup in "${cgroups[@]}"; do echo "$BASHPID" >"$cgroup/cgroup.procs"; done
		export STATE
		exec unshare --cgroup --ipc --mount --net --pid --uts --propagation private --mount-proc --kill-child \
			"$BASH" "$0" --inside "$@"
	) <&0 &
	machine=$!
	wait "$machine"
}

clean_up() {
	# unshare takes the namespace's first process with it, and the kernel then ends all others.
	[ -z "$(jobs -r)" ] || { kill -KILL "$machine" && wait "$machine"; } 2>/dev/null || true

	local cgroup attempts=60
	for cgroup in "${cgroups[@]}"; do
		while [ -d "$cgroup" ] && ! find "$cgroup" -depth -type d -delete 2>/dev/null && ((attempts-- > 0)); do
			sleep 1
		done
	done
	rm -rf --one-file-system "$STATE"
}

# The daemons write to fixed paths, which must not reach the host's disk.
overlay_system_folders() {
	local folder
	for folder in etc opt var; do
		mkdir -p "$STATE/overlay/$folder"/{changes,work}
		mount -t overlay overlay "/$folder" \
			-o "lowerdir=/$folder,upperdir=$STATE/overlay/$folder/changes,workdir=$STATE/overlay/$folder/work"
	done

	# This also hides the socket of a Docker engine that the host may run.
	mount -t tmpfs tmpfs /run
}

# Mounted anew, /sys shows this network's devices, and cgroups whose root is the one that was made for this machine.
remount_sys() {
	local name options=()
	for name in "${hierarchies[@]}"; do
		options+=("$(grep -E "[:,=]$name[:,]" /proc/self/cgroup | cut -d : -f 2)")
	done

	umount --lazy --recursive /sys
	mount -t sysfs -o ro sysfs /sys
	mount -t tmpfs -o mode=755 tmpfs /sys/fs/cgroup

	local i
	for i in "${!hierarchies[@]}"; do
		mount --mkdir -t cgroup -o "${options[i]/#name=/none,name=}" cgroup "/sys/fs/cgroup/${hierarchies[i]}"
	done
}

# Of the kernel's settings, only those of the network belong to a namespace. The others become read-only. The kubelet
# insists on six values, so it is shown files that have them.
protect_kernel_settings() {
	local folder
	for folder in /proc/sys/*; do
		[ "$folder" = /proc/sys/net ] || mount --bind -o ro "$folder" "$folder"
	done

	local setting value
	while read -r setting value; do
		install -D /dev/stdin "$STATE/sysctl/$setting" <<<"$value"
		mount --bind "$STATE/sysctl/$setting" "/proc/sys/$setting"
	done <<-TEXT
		kernel/keys/root_maxbytes 25000000
		kernel/keys/root_maxkeys 1000000
		kernel/panic 10
		kernel/panic_on_oops 1
		vm/overcommit_memory 1
		vm/panic_on_oom 0
	TEXT
}

# The only device besides the loopback is a bridge without ports, and there is no default route.
make_network() {
	export NODE_IP=10.200.0.1
	ip link set lo up
	ip link add machine up type bridge
	ip address add "$NODE_IP/32" dev machine
	echo 1 >/proc/sys/net/ipv4/ip_forward

	hostname machine
	rm -f /etc/hosts /etc/resolv.conf
	printf '127.0.0.1 localhost\n%s machine\n' "$NODE_IP" >/etc/hosts
	echo "nameserver $NODE_IP" >/etc/resolv.conf
	tr -d - </proc/sys/kernel/random/uuid >/etc/machine-id
}

inside() {
	overlay_system_folders
	remount_sys
	protect_kernel_settings
	make_network

	# Containers need mounts to propagate. They cannot reach the host, from which unshare has made them private.
	mount --make-rshared /

	# Debian makes these links when it installs iptables.
	local name
	mkdir "$STATE"/{bin,home,logs}
	for name in ip{,6}tables{,-save,-restore}; do
		ln -s "$TOOLS/debian/usr/sbin/xtables-nft-multi" "$STATE/bin/$name"
	done

	# The caller's variables could name a proxy, a server or a cluster of theirs.
	local libraries=("$TOOLS"/debian/usr/lib/*-linux-gnu)
	exec env -i STATE="$STATE" NODE_IP="$NODE_IP" TOOLS="$TOOLS" IMAGES="$IMAGES" HOME="$STATE/home" LANG=C.UTF-8 \
		PATH="$STATE/bin:$TOOLS/debian/usr/bin:$TOOLS/debian/usr/sbin:$TOOLS/conda/bin:/usr/bin:/usr/sbin" \
		LD_LIBRARY_PATH="${libraries[0]}" XTABLES_LIBDIR="${libraries[0]}/xtables" \
		"$TOOLS/debian/usr/bin/tini-static" -- "$@"
}

if [ "$1" = --inside ] && [ $$ -eq 1 ]; then
	inside "${@:2}"
else
	outside "$@"
fi
