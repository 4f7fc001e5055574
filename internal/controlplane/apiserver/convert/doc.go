// Package convert has the conversions of kinds with two Go types. One type is the hub, which
// is stored and validated; the other is converted when it is read from or written to clients.
package convert
