// Package config defines the configuration of a proa process.
//
// Config holds the resolved settings of one start. Cluster is cluster.json, which records what must stay the same
// across starts. LoadCluster combines the two and rejects changes that would break the cluster.
// Paths are in the subpackage layout; the table of settings is in settings.
package config
