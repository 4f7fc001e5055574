package config

// Template names the cluster that a new one is a copy of.
type Template struct {
	From string // a cluster's name, a data directory or a backup file; "" = none
	// ShareHostVolumes allows a template with writable volumes that cannot be copied.
	ShareHostVolumes bool
}
