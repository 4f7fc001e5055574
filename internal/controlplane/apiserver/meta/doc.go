// Package meta has what the packages of the API groups share: adapters from functions of a
// concrete type to the functions of resource.Resource, columns and cells of tables, and
// common validation.
//
// The file of a kind has, in this order: its Resource value, defaults, preparation and
// validation at creation, validation of updates, and the row of its table. All of it is pure.
// What needs state, such as the allocation of cluster IPs, belongs to the server.
//
// Package registry does what is the same for all kinds: it clears the status at creation,
// restores the fields that Reset names, maintains metadata.generation, and validates
// metadata. The functions of a kind validate only its own fields.
package meta
