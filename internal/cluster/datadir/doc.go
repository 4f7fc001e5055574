// Package datadir finds the data directory for commands that do not name one.
package datadir
