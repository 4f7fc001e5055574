// Package quickstart has the manifest and the built-in image of the first pod of a cluster.
//
// The image is made by cmd/quickstart/generate from cmd/quickstart. A release
// has it inside (build tag release, file quickstart.tar of this folder); a
// development build finds bin/quickstart.tar beside its own program.
package quickstart
