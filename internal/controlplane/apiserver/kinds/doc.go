// Package kinds tests the properties that the server relies on for every kind that it serves. testdata holds the
// upstream API server's responses for objects of each kind.
package kinds
