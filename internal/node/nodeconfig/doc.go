// Package nodeconfig loads the node's settings from the kubelet configuration file and the flags.
package nodeconfig
