// Package supervisor starts, upgrades and restarts the keeper of a cluster.
package supervisor
