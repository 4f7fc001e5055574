// Package podrange sizes a node's pod CIDRs for its pod limit, and explains why they cannot grow.
package podrange
