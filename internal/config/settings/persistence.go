package settings

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/network/podnet"
)

// recordedDefaults lists the settings that the server records in the cluster's state instead of settings.json. Each
// maps to the flag value that restores its default, or to "" if it cannot be reset.
var recordedDefaults = map[string]string{
	"addons": "none", "pod-mtu": "auto", "pod-encryption": "auto", "container-runtime-endpoint": "own", "cni-conf-dir": "own", "cni-bin-dir": "",
	"api-port": "", "node-name": "", "cluster-cidr": "", "service-cidr": "", "etcd-servers": "", "etcd-cafile": "", "etcd-certfile": "", "etcd-keyfile": "",
}

// transient lists the server flags that apply to a single start and are never saved.
var transient = []string{"server", "ca-hash", "api-only", "ephemeral-parent"}

// protected lists the settings that a plain --reset keeps, because resetting them would disable encryption or orphan
// running pods. They can still be reset by name.
var protected = []string{"encryption-provider-config", "pod-encryption", "container-runtime-endpoint", "cni-conf-dir"}

// All is the name that selects every setting in Inherit's reset list.
const All = "all"

func isRecorded(name string) bool {
	_, ok := recordedDefaults[name]
	return ok
}

// IsSaved reports whether a server's flag belongs in settings.json.
func IsSaved(name string) bool { return !isRecorded(name) && !slices.Contains(transient, name) }

// Recorded returns the non-default settings that are stored in the cluster's state, including the given built-in
// addons.
func Recorded(c config.Cluster, addons []string) Values {
	etcd := cmp.Or(c.Etcd, &config.Etcd{})
	v := Values{
		"addons": addons, "pod-mtu": {strconv.Itoa(c.Network.PodMTU)}, "api-port": {strconv.Itoa(c.APIPort)}, "node-name": {c.Node},
		"container-runtime-endpoint": {c.Runtime}, "cni-conf-dir": {c.CNI.ConfDir}, "cni-bin-dir": c.CNI.PluginDirs,
		"etcd-servers": etcd.Endpoints, "etcd-cafile": {etcd.CAFile}, "etcd-certfile": {etcd.CertFile}, "etcd-keyfile": {etcd.KeyFile},
	}
	if c.Network.RequireEncryption {
		v["pod-encryption"] = []string{"required"}
	}
	if c.Ranges.Service.IsValid() {
		v["cluster-cidr"], v["service-cidr"] = []string{podnet.Join(c.Ranges.Clusters())}, []string{podnet.Join(c.Ranges.Services())}
	}
	return v.Only(func(name string) bool { return len(v[name]) > 0 && v[name][0] != "" && v[name][0] != "0" })
}

// Inherit returns the flags that preserve the current settings on the next start, except for the settings listed in
// reset.
func Inherit(current Values, reset []string) (Values, error) {
	flags := Values{}
	for _, name := range current.Names() {
		named := slices.Contains(reset, name)
		resets := named || slices.Contains(reset, All) && !slices.Contains(protected, name)
		switch {
		case !resets && IsSaved(name):
			flags[name] = current[name]
		case resets && recordedDefaults[name] != "":
			flags[name] = []string{recordedDefaults[name]}
		case named && isRecorded(name):
			return nil, fmt.Errorf("%s cannot be reset: it has no default in an existing cluster", name)
		}
	}
	return flags, nil
}

// Changes returns the wanted settings that are not yet in effect, given the running server's flags and the settings
// recorded in the cluster's state. A setting that reverts to its default has an empty value.
func Changes(running, recorded, wanted Values) Values {
	changes := Values{}
	for name := range running.With(wanted) {
		value := wanted[name]
		inEffect := slices.Equal(value, running[name]) || slices.Contains(transient, name)
		if isRecorded(name) {
			isDefault := recorded[name] == nil && slices.Equal(value, []string{recordedDefaults[name]})
			inEffect = inEffect || value == nil || running[name] == nil && (isDefault || slices.Equal(value, recorded[name]))
		}
		if !inEffect {
			changes[name] = value
		}
	}
	return changes
}
