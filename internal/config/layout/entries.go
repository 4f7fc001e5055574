package layout

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

//go:generate go test -count=1 -run TestGeneratedFilesAreUpToDate -update

// Traits specify how commands treat an entry of a data directory.
type Traits uint

const (
	// Input is provided by the user, so it may predate the cluster, and a purge keeps it unless NoteWritten has recorded
	// it. All other entries are reserved: the first start fails if one of them is taken.
	Input Traits = 1 << iota
	// Generated is an Input that proa writes for the user, unless it predates the cluster.
	Generated
	// Shared is a directory in which proa adds its files to any that predate the cluster.
	Shared
	// Early may be written before the cluster exists, so it does not prevent another attempt to create one.
	Early
	// Saved is copied into every backup.
	Saved
	// Rebuilt is not copied into every backup as it is, but a restore may write it.
	Rebuilt
	// Derived is in no backup, because proa recreates it or needs it no more.
	Derived
	// LeftOut is in no backup, although proa cannot recreate it. `proa backup` names it, as it does unknown files. Each entry is
	// either Saved, Rebuilt, Derived or LeftOut.
	LeftOut
	// Recorded is in no backup, but a restore adds to it.
	Recorded
	// Identity is replaced even by a restore of only the settings.
	Identity
	// Supplemented is Saved, but a restore only adds the files that the host lacks. The host's may have been renewed since.
	Supplemented
	// Inherited is taken over by a copy of the cluster.
	Inherited
	// Dedicated is purged even if it is a mount point; then only of its OwnNames, if it has any.
	Dedicated
	// Mixed is a directory to which users add files. A purge deletes only its OwnNames or, if it has none, its local nodes.
	Mixed

	setting = Input | Saved | Inherited
)

// Entry describes files of a data directory.
type Entry struct {
	Patterns string // glob patterns separated by spaces; those of directories end in a slash
	Traits   Traits
	// Contents and IfLost are the manual's text, in Markdown.
	Contents, IfLost string
}

// Has reports whether the entry has any of the traits.
func (e Entry) Has(t Traits) bool { return e.Traits&t != 0 }

// IsDir reports whether the entry is a directory.
func (e Entry) IsDir() bool { return strings.HasSuffix(e.Patterns, "/") }

const (
	// IngressAddon is the name of the built-in add-on's manifest.
	IngressAddon = "proa-ingress.yaml"
	// BuiltinAddon is its path.
	BuiltinAddon = "addons/" + IngressAddon
)

const restoreSettings, provideAgain, rewritten = "`proa restore --settings`", "provide it again", "it is written again"

// entries describes everything in a data directory; the first match applies. A purge deletes nothing else. The manual's
// table and the list in the package's removal script are generated from it.
var entries = []Entry{
	{markerName, Early | Derived, "marks the directory as proa's, and lists earlier files and trusted users",
		"it is written again, without those lists"},
	{writtenName, Early | Derived, "lists the settings files that proa has written, for example in a copy", "a purge keeps those files"},
	{"cluster.json", Saved | Identity | Inherited, "identity, node name, ports, address ranges, data format", restoreSettings},
	{"settings.json", Rebuilt, "[saved settings](../concepts/how-proa-runs.md#saved-settings)",
		"pass the flags or proa.yaml to `proa up` again"},
	{"pki/", Saved | Identity | Dedicated | Mixed, "CAs and the service account signing key", restoreSettings},
	{"credentials.json", Early | Recorded | Derived, "issued and revoked [credentials](../guides/access.md)", "it is written again from etcd"},
	{"kubeconfig kubeconfig-files.json", Derived, "root's kubeconfig, and the list of users' kubeconfigs to renew", "`proa up`"},
	{"etcd/", Rebuilt | Dedicated | Mixed, "all API objects",
		"`proa restore latest` on a single server; otherwise [repair the server](../guides/high-availability.md#rejoin-a-server)"},
	{"storage/", Early | Rebuilt | Inherited | Dedicated | Mixed, "[`local-path` volumes](../guides/storage.md)",
		"restore a [backup](../guides/backup.md)"},
	{"local-nodes.yaml", Early | Saved | Inherited, "the list of [local nodes](../guides/clusters.md#local-nodes)", restoreSettings},
	{"nodes/", Early | Mixed | LeftOut, "the data directories of local nodes; backups have their volumes",
		"they are recreated, without their volumes"},
	{"registries.yaml proxy.yaml encryption.yaml", setting | Generated,
		"[settings](configuration-files.md) for registries, the HTTP proxy and encryption", restoreSettings},
	{"s3.yaml", Input | Saved, "the endpoint and credentials for [scheduled backups](../guides/backup.md#scheduled-backups)", restoreSettings},
	{"*.yaml", setting, "[settings](configuration-files.md) for runtimes, the node and the API server", restoreSettings},
	{"addons/", setting, "[add-on manifests](configuration-files.md#add-on-manifests)", restoreSettings},
	{BuiltinAddon, setting | Generated, "the [ingress add-on](../guides/ingress.md)", "`proa up --addons ingress`"},
	{"config.json .dockercfg", setting | Supplemented, "the node's registry credentials", restoreSettings},
	{"*.crt *.key *.pem", setting | Supplemented, "certificates and keys that the settings refer to", restoreSettings},
	{"certs/ credential-providers/ seccomp/", setting | Supplemented,
		"more certificates, credential provider plugins, seccomp profiles", restoreSettings},
	{"manifests/", Input | LeftOut, "static pods of a local node or an ephemeral cluster", provideAgain},
	{"image-archives/", Input | Rebuilt, "[images to import](../guides/images.md#air-gapped-hosts)", "`proa restore --settings FILE`; snapshots lack it"},
	{"snapshots/", Early | Shared | Mixed | Derived, "[automatic snapshots](../guides/backup.md#automatic-snapshots)", "new ones are written"},
	{"images/", Early | Dedicated | Mixed | LeftOut,
		"images, with links into the [image cache](../guides/images.md#the-image-cache); writable " +
			"layers; the [built-in registry](../guides/images.md#the-built-in-registry)", "images are pulled again, or must be pushed again"},
	{"pods/", Early | Dedicated | LeftOut, "emptyDir volumes", "they are recreated empty, and unfinished pods start over"},
	{"node/", Early | Dedicated | Mixed | Derived, "this host's state and [private host paths](../guides/clusters.md#private-host-paths)",
		"as for `pods/`"},
	{"log/", Early | Dedicated | Mixed | LeftOut, "the logs of proa and its pods", "it is recreated empty"},
	{"plugins/ plugins_registry/", Dedicated | Derived, "sockets and mounts of CSI and DRA drivers", "restart the drivers"},
	{"replaced/ replaced.[0-9]*/", Early | LeftOut, "what restores have [set aside](../guides/restore.md#undoing-a-restore)",
		"those restores cannot be undone"},
	{"restores.json", Early | Recorded | Derived, "what the restores that were not undone have replaced", "the order of undos is not checked"},
	{"restore.unfinished/ restore.ready/", Early | Derived, "a restore in progress", "repeat the restore"},
	{"bin/", Early | Mixed | Derived, "helper binaries", rewritten},
	{"sockets/", Early | Derived, "the run directory of a rootless cluster", rewritten},
	{"run service.env", Early | Derived, "a link to the run directory; the systemd service's environment", rewritten},
	{reusableName, Input | Derived, "left by a purge that kept files added later, so that `proa up` accepts the directory again",
		"move those files away"},
	{".proa-doctor-*/", Early | Derived, "a file system check in progress", "nothing is lost"},
}

// Entries returns the table.
func Entries() []Entry { return slices.Clone(entries) }

// ownNames holds POSIX expressions, which the package's removal script uses too.
var ownNames = map[string]*regexp.Regexp{
	"storage":   regexp.MustCompile(`^[.]?pvc-`),
	"snapshots": regexp.MustCompile(`^([.]latest|[0-9]{4}(-[0-9]{2}){2}T[0-9]{2}(-[0-9]{2}){2}Z[.]tar[.]zst(.*[.]unfinished)?)$`),
	"log":       regexp.MustCompile(`^(pods|containers|(proa|keeper|audit)[.]log([.][1-3])?|audit-[0-9T.-]+[.]log([.]gz)?)$`),
	"etcd":      regexp.MustCompile(`^(member([.]replaced)?|lock|recovering|force-new-cluster)$`),
	"pods":      regexp.MustCompile(`^[0-9a-f-]{32,36}$`),
	"pki":       regexp.MustCompile(`^[.]?((front-proxy-|etcd-)?ca[.](crt|key)|sa[.]key|keyring[.]json)([.][0-9]+)?$`),
	"bin":       regexp.MustCompile(`^[.]?(proa-keeper|pause)([.][0-9]+)?$`),
	"node": regexp.MustCompile(`^[.]?(backups|checkpoints|cluster-files|cni|cni-dirs|device-plugins|ephemeral|history|host-paths([.]new)?|` +
		`images|incarnation|join|overlay|paths|pod-resources|pods|pods-api|primary-cluster|reads-host|template-images|transient|` +
		`(addons|claims|cluster-flags|cluster-settings|devices|host-key|manifests|plan|policy-subjects|` +
		`reserved-ranges|secret-flags|servers|template-pods|template-settings)[.]json)` +
		`([.][0-9]+)?$`),
	"images": regexp.MustCompile(`^(containers|content|snapshots|registry|damaged|dirty|ballast|meta[.]db|cache-anchor-[0-9]+|` +
		`[.]?(cluster-registry|(archives|followed|inherited)[.]json)([.][0-9]+)?)$`),
}

// OwnNames matches the names of proa's files in one of the directories, or is nil.
func OwnNames(dir string) *regexp.Regexp { return ownNames[dir] }

// temporary matches the name under which package atomicfile writes a file. A killed process leaves it behind.
var temporary = regexp.MustCompile(`^\.(.+)\.[0-9]+$`)

// Lookup returns the entry that describes a name in a data directory, and whether there is one.
func Lookup(name string) (Entry, bool) {
	if match := temporary.FindStringSubmatch(name); match != nil {
		if _, known := Lookup(match[1]); known {
			return Entry{Patterns: name, Traits: Early | Shared | Derived}, true
		}
	}
	for _, e := range entries {
		for pattern := range strings.FieldsSeq(e.Patterns) {
			if ok, _ := filepath.Match(strings.TrimSuffix(pattern, "/"), name); ok {
				return e, true
			}
		}
	}
	return Entry{}, false
}

// Is reports whether the entry for a name has any of the traits.
func Is(name string, t Traits) bool {
	e, _ := Lookup(name)
	return e.Has(t)
}
