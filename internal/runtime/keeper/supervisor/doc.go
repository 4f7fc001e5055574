// Package supervisor starts, upgrades and restarts proa-keeper, the parent process of a node's containers.
package supervisor
