#!/bin/sh
# After the package is removed, replaced, or purged (only deb has a purge). A purge deletes the default
# cluster's data.
set -e
# These variables are generated from internal/config/layout.
magic='# This is a data directory of proa.'
purging='# A purge has begun.'
entries='.proa .proa-written cluster.json settings.json pki credentials.json kubeconfig kubeconfig-files.json etcd storage local-nodes.yaml nodes registries.yaml proxy.yaml encryption.yaml s3.yaml *.yaml addons addons/proa-ingress.yaml config.json .dockercfg *.crt *.key *.pem certs credential-providers seccomp manifests image-archives snapshots images pods node log plugins plugins_registry replaced replaced.[0-9]* restores.json restore.unfinished restore.ready bin sockets run service.env .proa-purged .proa-doctor-*'
inputs='registries.yaml proxy.yaml encryption.yaml s3.yaml *.yaml addons addons/proa-ingress.yaml config.json .dockercfg *.crt *.key *.pem certs credential-providers seccomp manifests image-archives .proa-purged'
own_pki='^[.]?((front-proxy-|etcd-)?ca[.](crt|key)|sa[.]key|keyring[.]json)([.][0-9]+)?$'
own_etcd='^(member([.]replaced)?|lock|recovering|force-new-cluster)$'
own_storage='^[.]?pvc-'
own_snapshots='^([.]latest|[0-9]{4}(-[0-9]{2}){2}T[0-9]{2}(-[0-9]{2}){2}Z[.]tar[.]zst(.*[.]unfinished)?)$'
own_images='^(containers|content|snapshots|registry|damaged|dirty|ballast|meta[.]db|cache-anchor-[0-9]+|[.]?(cluster-registry|(archives|followed|inherited)[.]json)([.][0-9]+)?)$'
own_node='^[.]?(backups|checkpoints|cluster-files|cni|cni-dirs|device-plugins|ephemeral|history|host-paths([.]new)?|images|incarnation|join|overlay|paths|pod-resources|pods|pods-api|primary-cluster|reads-host|template-images|transient|(addons|claims|cluster-flags|cluster-settings|devices|host-key|manifests|plan|policy-subjects|reserved-ranges|secret-flags|servers|template-pods|template-settings)[.]json)([.][0-9]+)?$'
own_log='^(pods|containers|(proa|keeper|audit)[.]log([.][1-3])?|audit-[0-9T.-]+[.]log([.]gz)?)$'
own_bin='^[.]?(proa-keeper|pause)([.][0-9]+)?$'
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
[ -r /proc/self/mountinfo ] || keep "the mount table cannot be read"
if [ -e "$data/run/" ] || grep -qF " $escaped/" /proc/self/mountinfo; then
	keep "it is in use"
fi
cd "$data"
[ -z "$(find . -maxdepth 0 ! -uid 0 ! -uid "${SUDO_UID:-0}")" ] || keep "it belongs to another user"
# Older releases wrote no marker.
if [ -L .proa ] || [ "$(head -c ${#magic} .proa 2>/dev/null)" != "$magic" ]; then
	if [ -s .proa ] || [ -L .proa ] || ! grep -qs '"node"' cluster.json || ! grep -qs '"ranges"' cluster.json; then
		[ -z "$(ls -A)" ] || keep "it holds no cluster"
	fi
	echo "$magic" >.proa || true
fi
for link in /var/lib/proa-clusters/*; do
	other=$(readlink -e "$link") || continue
	case $other in "$data"/*) keep "$other holds another cluster" ;; esac
done
# No cluster starts from what an interrupted purge has left. A purge must also work on a full disk.
{ echo "$purging" >>.proa && sync .proa; } || true
# delete_files deletes proa's files in the current directory, except for the marker.
delete_files() {
	# Of the files that users provide, only those go that proa has written, and that have not changed.
	LC_ALL=C sha256sum --check .proa-written 2>/dev/null | sed -n 's/: OK$//p' | while IFS= read -r name; do
		rm -f "./$name"
		rmdir -p "$(dirname "$name")" 2>/dev/null || true
	done
	temporary=$(echo "$entries" | sed 's/[^ ][^ ]*/.&.[0-9]*/g')
	users=" $(echo $inputs) "
	for name in $entries $temporary; do
		case $name in .proa | *[!A-Za-z0-9._/+-]*) continue ;; esac # the marker may spell other characters as escapes
		! grep -qsF "\"$name\"" .proa || continue
		case $users in *" $name "*) continue ;; esac
		case $name in
		etcd) delete_matching "$name" "$own_etcd" ;;
		storage) delete_matching "$name" "$own_storage" ;;
		snapshots) delete_matching "$name" "$own_snapshots" ;;
		log) delete_matching "$name" "$own_log" ;;
		pki) delete_matching "$name" "$own_pki" ;;
		images) delete_matching "$name" "$own_images" ;;
		node) delete_matching "$name" "$own_node" ;;
		bin) delete_matching "$name" "$own_bin" ;;
		nodes)
			for node in nodes/*; do
				[ -L "$node" ] || [ ! -f "$node/.proa" ] || (cd "$node" && delete_files && rm .proa)
			done
			rmdir nodes/* nodes 2>/dev/null || true
			;;
		*) rm -rf --one-file-system "./$name" ;;
		esac
	done
	for name in $inputs; do
		grep -qsF "\"$name\"" .proa || rmdir "./$name" 2>/dev/null || true
	done
}
# delete_matching deletes the files of a directory that match an expression, and then the directory if it is empty.
delete_matching() {
	[ ! -L "$1" ] || rm "$1"
	for file in "$1"/* "$1"/.[!.]*; do
		! printf '%s\0' "${file#*/}" | grep -qzE "$2" || rm -rf --one-file-system "./$file"
	done
	rmdir "$1" 2>/dev/null || true
}
delete_files
# Files that were added during the cluster's life must not prevent a new cluster.
for name in * .[!.]* ..?*; do
	case $name in .proa | lost+found) continue ;; esac
	[ -e "$name" ] || [ -L "$name" ] || continue
	grep -qsF "\"$name\"" .proa || [ -e .proa-purged ] || [ -L .proa-purged ] || (umask 077 && : >.proa-purged) || true
done
# The marker is deleted last, so that an interrupted purge can be repeated.
rm -f .proa
[ -z "$(ls -A)" ] || keep "it also holds other files. The cluster is deleted"
cd /
rmdir "$data" 2>/dev/null || true # fails for a mount point
[ ! -L /var/lib/proa ] || rm /var/lib/proa
