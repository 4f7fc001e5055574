// Package kinds tests the invariants that every served kind must satisfy. The testdata directory holds the upstream API
// server's responses for objects of each kind.
package kinds
