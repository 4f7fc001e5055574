#!/bin/sh
# After the package is removed, replaced, or purged (deb alone). A purge deletes the usual
# cluster's data.
set -e
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
fi
[ "$1" = purge ] || exit 0
data=$(readlink -f /var/lib/proa)
# The image cache is deleted last, unless another cluster has layers in it.
remove_cache() {
	for store in /var/lib/proa-images/v1/users/*/root; do
		[ ! -e "$store" ] || return 0
	done
	# A renamed data directory still has a hard link to its anchor.
	[ -z "$(find /var/lib/proa-images/v1/users -name anchor -links +1 2>/dev/null)" ] || return 0
	rm -rf /var/lib/proa-images/v1
	rmdir /var/lib/proa-images 2>/dev/null || true
}
trap remove_cache EXIT
[ -d "$data" ] || exit 0
# What is mounted there may be a volume with somebody's files.
if [ -e "$data/run/" ] || grep -qF " $data/" /proc/self/mountinfo; then
	echo "proa: $data is in use, and stays" >&2
	exit 0
fi
find "$data" -mindepth 1 -delete
rmdir "$data" 2>/dev/null || true # fails for a mount point
[ ! -L /var/lib/proa ] || rm /var/lib/proa
