package template

import (
	"cmp"
	"context"
	"crypto"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/controlplane/apiserver/token"
	"github.com/proa-project/proa/internal/controlplane/pki"
	"github.com/proa-project/proa/internal/kube/missingdata"
	"github.com/proa-project/proa/internal/kube/stored"
	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/userdata/restorer/staging"
)

// stage writes everything except the images and host paths to the staging directory, and returns warnings for the user.
// It sets src.nodes.
func stage(ctx context.Context, c config.Config, src *source) (warnings []string, err error) {
	staged := staging.Dir(c.Layout)
	if err := src.extract(ctx, staged.Data, keepsLocalNodes(c)); err != nil {
		return nil, err
	}
	if src.nodes, err = src.views(c, staged); err != nil {
		return nil, err
	}
	cluster, err := stageIdentity(c, staged, src.Data)
	if err != nil {
		return nil, err
	}
	local, err := src.stageLocalNodes(ctx, c, staged)
	if err != nil {
		return nil, err
	}
	kept := append(nodes{cluster.Node}, local...)
	keys, err := stageKeys(staged)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(stageSettings(c, staged), src.stageFlaggedFiles(c, staged)); err != nil {
		return nil, err
	}
	encryption := config.FileOrDefault(config.FileOrDefault(c.Encryption, c.Layout.Encryption()), staged.Encryption())
	codec, err := newCodec(ctx, encryption)
	if err != nil {
		return nil, err
	}
	err = src.forkState(ctx, staged, func(values map[string][]byte) error {
		all, err := codec.decode(ctx, values)
		if err != nil {
			return err
		}
		if warnings, err = stageVolumes(all, kept, staged, c.Template.ShareHostVolumes); err != nil {
			return err
		}
		var missing []string
		if cluster.TemplateMounts, missing, err = src.nodes.mounts(c, usedPaths(all)); err != nil {
			return err
		}
		warnings = slices.Concat(warnings, missing, src.nodes.mixedPaths(c, all), src.nodes.lostFiles(all, src.file != nil))
		if err := readyPods(all, kept, src.file != nil).save(c.Layout); err != nil {
			return err
		}
		adapt(all, kept, c.Layout)
		stale, err := stageAddresses(c, staged, cluster, all)
		if err != nil {
			return err
		}
		warnings = append(warnings, stale...)
		if err := rekey(all, keys); err != nil {
			return err
		}
		if err := saveSharedSettings(ctx, c.Layout, encryption, values); err != nil {
			return err
		}
		dropIdentity(values)
		return codec.encode(ctx, all, values)
	})
	return append(warnings, src.inconsistent(kept)...), err
}

// stageIdentity replaces cluster.json. It keeps only the fields that the API objects depend on.
func stageIdentity(c config.Config, staging layout.Layout, template string) (config.Cluster, error) {
	old, err := config.ReadCluster(staging.Cluster())
	if err := cmp.Or(err, checkCopyable(old)); err != nil {
		return old, err
	}
	cluster := config.Cluster{
		Mark: layout.CurrentMark(), ID: rand.Text(), Template: template, APIPort: config.DefaultAPIPort, Isolated: c.Isolated,
		Node: old.Node, Ranges: old.Ranges, Pods: old.Pods, SecondPods: old.SecondPods, Network: old.Network, Kubernetes: old.Kubernetes,
		FormerRanges: old.FormerRanges,
	}
	if _, err := cluster.KubernetesWith(c.Kubernetes); err != nil {
		return cluster, err
	}
	if err := cluster.Save(staging.Cluster()); err != nil {
		return cluster, err
	}
	c.Layout = staging
	c.ClusterCIDRs, c.ServiceCIDRs = nil, nil // stageAddresses applies them
	return config.LoadCluster(c, nil)         // applies --api-port, and rejects a change of the node name
}

// stageKeys generates new keys for the copy, so that the copy and its source do not accept each other's credentials.
func stageKeys(staging layout.Layout) (stored.Keys, error) {
	if err := os.RemoveAll(staging.PKI()); err != nil {
		return stored.Keys{}, err
	}
	keyring, err := pki.OpenKeyring(staging.PKI(), false)
	if err != nil {
		return stored.Keys{}, err
	}
	// The issuer name can be empty, because only legacy tokens are signed here and their issuer is fixed.
	issuer, err := token.NewIssuer("", nil, []crypto.Signer{keyring.Signing.CA.ServiceAccountKey})
	return stored.Keys{CA: keyring.Trust().CAs, Sign: issuer.Legacy}, err
}

// stageSettings removes the staged files that the copy must not inherit: those of the source alone, and any
// settings file that the user has already put into the copy's data directory.
func stageSettings(c config.Config, staged layout.Layout) error {
	entries, err := os.ReadDir(staged.Data)
	for _, e := range entries {
		entry, known := layout.Lookup(e.Name())
		provided := entry.Has(layout.Input) && fspath.Exists(filepath.Join(c.Layout.Data, e.Name()))
		if known && !entry.IsDir() && (provided || !entry.Has(layout.Inherited)) {
			err = errors.Join(err, os.Remove(filepath.Join(staged.Data, e.Name())))
		}
	}
	err = errors.Join(err, staging.KeepImageArchives(c.Layout))
	// Drop the credential provider configuration if its binaries are missing, or the node would fail to start.
	if !fspath.Exists(staged.CredentialProviderBinDir()) && c.Node.CredentialProviderDir == "" {
		err = errors.Join(err, fspath.RemoveIfExists(staged.CredentialProviders()))
	}
	return err
}

// maxListed is the number of volumes that a message names.
const maxListed = 5

// stageVolumes holds the claim of each volume whose data is missing, as in a backup without volumes.
// It fails if the copied cluster could write to the source cluster's volumes, unless --share-host-volumes is set.
func stageVolumes(all objects, kept nodes, staging layout.Layout, share bool) (warnings []string, err error) {
	if shared := sharedVolumes(all); len(shared) > 0 && !share {
		return nil, fmt.Errorf("the copy would write to the template's data in volumes that cannot be copied: %s\n"+
			"Use claims of the default storage class, mount those volumes read-only, or add --share-host-volumes", list(shared))
	}
	var missing, elsewhere []string
	held := sets.New[string]()
	for volume, node := range localVolumes(all) {
		if !kept.has(node) {
			elsewhere = append(elsewhere, describe(volume))
		} else if dir := filepath.Join(kept.storage(staging, node), volume.Name); !fspath.Exists(dir) {
			missing = append(missing, describe(volume))
			held.Insert(volume.Name)
		}
	}
	holdClaims(all, held)

	if len(missing) > 0 {
		warnings = append(warnings, "the template has no data for these volumes, so their pods stay Pending until you run `"+
			missingdata.Remedy("NAMESPACE", "NAME")+"`: "+list(missing))
	}
	if len(elsewhere) > 0 {
		warnings = append(warnings, "volumes on other nodes are not copied, so their pods stay Pending: "+list(elsewhere))
	}
	return warnings, nil
}

func list(names []string) string {
	slices.Sort(names)
	if len(names) > maxListed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxListed], ", "), len(names)-maxListed)
	}
	return strings.Join(names, ", ")
}
