package config

// Template specifies the existing cluster or backup from which a new cluster is copied.
type Template struct {
	From string // a cluster's name, a data directory or a backup file; "" = none
	// ShareHostVolumes allows the new cluster to share writable volumes that cannot be copied with the source cluster.
	ShareHostVolumes bool
}
