// Package cli is proa's command line. Commands parse flags, call other packages and print the results.
package cli
