// Package critests is a conformance suite that tests a CRI runtime through its socket. It runs against proa's service
// with both the fake and the real keeper (container supervisor). It uses only the CRI clients, so it also works with
// other runtimes.
//
// There is one file per topic. Tests of kernel state (users, privileges, mounts) run only if [Target].Kernel is set.
package critests
