// Package openapi serves the OpenAPI specifications of the built-in API from prebuilt gzip
// files (building them at run time costs 70 MB and 0.3 s), and has the type converter for
// managed fields, which uses the generated definitions.
//
// hack/openapi.sh regenerates both.
package openapi

//go:generate ../../../../hack/openapi.sh
