#!/bin/sh
# After the package is removed, replaced, or purged (only deb has a purge). A purge deletes the default
# cluster's data.
set -e
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
fi
[ "$1" = purge ] || exit 0
data=$(readlink -m /var/lib/proa)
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
keep() {
	echo "proa: $data was not deleted, because $1" >&2
	exit 0
}
# A mount below the directory may be a volume with a user's files. The mount table escapes some characters.
escaped=$(printf %s "$data" | sed 's/\\/\\134/g; s/ /\\040/g; s/\t/\\011/g')
if [ -e "$data/run/" ] || grep -qF " $escaped/" /proc/self/mountinfo; then
	keep "it is in use"
fi
# The marker .proa lists the files that predate the cluster. Older releases wrote no marker.
[ -e "$data/.proa" ] || [ -e "$data/cluster.json" ] || [ -z "$(ls -A "$data")" ] || keep "it holds no cluster"
if grep -qs '^"' "$data/.proa"; then
	keep "it also holds other files, which $data/.proa lists"
fi
# The marker is deleted last, so that an interrupted purge can be repeated.
(cd "$data" && find . -xdev -mindepth 1 ! -path ./.proa -delete && rm -f .proa)
rmdir "$data" 2>/dev/null || true # fails for a mount point
[ ! -L /var/lib/proa ] || rm /var/lib/proa
