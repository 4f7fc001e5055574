// Package openapi serves the OpenAPI documents of the built-in API. They are prebuilt gzip files, because building them
// at run time costs 70 MB and 0.3 s. The package also provides the type converter for managed fields, which uses
// generated schema definitions.
//
// Run hack/openapi.sh to regenerate the prebuilt OpenAPI documents and the schema definitions.
package openapi

//go:generate ../../../../hack/openapi.sh
