package app

import (
	"errors"
	"fmt"

	"github.com/proa-project/proa/internal/config/layout"
)

// errDamaged says that a file of the data folder is damaged or missing. Its message tells
// what is lost and which command goes on.
var errDamaged = errors.New("the data folder is damaged")

const restoreSettings = "It has the cluster's settings; the state is not affected. `proa restore --settings` brings the settings back from the latest snapshot"

// checkNoCluster returns an error if the folder without cluster.json has the state or the
// keys of a cluster. A new cluster there would have other address ranges than the objects
// in the state.
func checkNoCluster(l layout.Layout) error {
	if !l.HoldsCluster() {
		return nil
	}
	return fmt.Errorf("%w: %s is missing, though the folder holds a cluster. %s", errDamaged, l.Cluster(), restoreSettings)
}
