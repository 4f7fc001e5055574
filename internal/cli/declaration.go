package cli

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cluster/datadir"
	"github.com/proa-project/proa/internal/cluster/inventory"
	"github.com/proa-project/proa/internal/sys/process"
)

// effect is what a command does to a cluster. It determines which cluster is used if the user selects none.
type effect string

const (
	reads         effect = "reads"
	changes       effect = "changes"
	changesImages effect = "changes images"
	destroys      effect = "destroys"
	// mayPurge is destroys if --purge is set, and changes otherwise.
	mayPurge effect = "may purge"
)

// privilege is what the caller of a command needs.
type privilege string

const (
	needsNothing privilege = "nothing"
	// needsCredentials is satisfied by the cluster's owner, or by a kubeconfig for the cluster.
	needsCredentials privilege = "credentials"
	// needsOwner is satisfied by root or, for a rootless cluster, by its user.
	needsOwner privilege = "owner"
)

// trait is an optional property of a command.
type trait string

const (
	// createsByName marks a command that creates the cluster if --name is new.
	createsByName trait = "creates by name"
	// createsByDir marks a command that creates a cluster only in a directory given with --data-dir.
	createsByDir trait = "creates by directory"
	// registersDir marks a command that adds an unnamed cluster to `proa list` and finds a free port for it.
	registersDir trait = "registers its directory"
	// pullsImages marks an image command whose rootless namespaces need a network.
	pullsImages trait = "pulls images"

	// The kinds of operands, for shell completion.
	takesObject     trait = "takes an object"
	takesPod        trait = "takes a pod"
	takesImages     trait = "takes images"
	takesLocalNodes trait = "takes local nodes"
)

const effectKey, privilegeKey = "effect", "privilege"

// declare returns the Annotations of a command. Every visible command that runs must have them, and no code may
// classify a command by its name.
func declare(e effect, p privilege, traits ...trait) map[string]string {
	annotations := map[string]string{effectKey: string(e), privilegeKey: string(p)}
	for _, t := range traits {
		annotations[string(t)] = "true"
	}
	return annotations
}

func effectOf(cmd *cobra.Command) effect        { return effect(cmd.Annotations[effectKey]) }
func privilegeOf(cmd *cobra.Command) privilege  { return privilege(cmd.Annotations[privilegeKey]) }
func hasTrait(cmd *cobra.Command, t trait) bool { return cmd.Annotations[string(t)] != "" }

// purges reports whether the command deletes the whole cluster.
func purges(cmd *cobra.Command) bool {
	return effectOf(cmd) == mayPurge && cmd.Flag(purgeFlag).Value.String() == "true"
}

// intentOf returns the rule by which the command's cluster is selected.
func intentOf(cmd *cobra.Command) inventory.Intent {
	switch e := effectOf(cmd); {
	case e == destroys || purges(cmd):
		return inventory.Destroy
	case e == reads:
		return inventory.Read
	case e == changesImages:
		return inventory.StoreImages
	}
	return inventory.Change
}

// checkPrivilege rejects a caller who does not own the cluster, before the command has done anything. Commands that
// create clusters by name check later, because their settings may select another cluster.
func checkPrivilege(cmd *cobra.Command, findCluster clusterFinder) error {
	if privilegeOf(cmd) != needsOwner || hasTrait(cmd, createsByName) || os.Geteuid() == 0 {
		return nil
	}
	l, err := findCluster()
	if err == nil && datadir.NeedsRoot(l) {
		return process.ErrNotRoot
	}
	return err
}
