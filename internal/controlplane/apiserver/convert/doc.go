// Package convert converts kinds that are served in two API versions. One version is the hub, which is stored and
// validated. The other version is converted to and from the hub for requests and responses.
package convert
