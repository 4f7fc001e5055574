// Package keepertest provides the conformance suite for keeper.Keeper, which runs against the fake and the real keeper.
// It also has fixtures for tests with real containers: a keeper built from this tree, a busybox root file system and
// OCI specs.
package keepertest
