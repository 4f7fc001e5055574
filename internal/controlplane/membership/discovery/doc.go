// Package discovery finds the host addresses of a cluster's servers in their Node objects.
package discovery
