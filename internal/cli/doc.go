// Package cli is proa's command line. Commands parse flags, call other packages and print the results.
package cli

//go:generate go test -count=1 -run TestReferenceIsUpToDate -update
