package rules

func init() {
	procedures["cluster/enclave"] = struct{ why, imports string }{"it opens the host's firewalls, and hides the host's kubelet directories", "network/packetfilter node"}
	cleanup := procedures["cluster/cleanup"]
	cleanup.imports += " cluster/enclave"
	procedures["cluster/cleanup"] = cleanup
}
