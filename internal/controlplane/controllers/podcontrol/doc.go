// Package podcontrol is shared by all controllers that own pods. It decides which pods a controller owns, adopts
// and releases, and in which order pods are deleted when it scales down. It creates and deletes pods and records
// the events about that.
package podcontrol
