// Package persist stores settings on the host: in settings.json, in registries.yaml, and in the command line of a
// background server.
package persist
