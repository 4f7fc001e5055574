package rules

func init() {
	procedures["cluster/inventory"] = struct{ why, imports string }{
		"it finds clusters by their names, in the host's list and in kubeconfigs", "cluster/datadir cluster/host cluster/kubeconfig"}
}
