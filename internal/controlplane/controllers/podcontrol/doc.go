// Package podcontrol is shared by all controllers that own pods. It decides which pods a controller owns, adopts and
// releases, and in which order pods are deleted on scale-down. It also creates and deletes pods and records the
// corresponding events.
package podcontrol
