// Package meta provides helpers shared by the API group packages: adapters from typed functions to the hooks of
// resource.Resource, table columns and cells, and common validation.
//
// By convention, each kind's source file contains, in order: its Resource value, defaulting, preparation and validation
// for create, validation for update, and the table row. All of these functions are pure. Stateful work, such as cluster
// IP allocation, is done by the server.
//
// A kind's functions validate only kind-specific fields. The registry package does the work common to all kinds: it
// clears the status on create, restores the fields that an update must not change, maintains metadata.generation, and
// validates metadata.
package meta
