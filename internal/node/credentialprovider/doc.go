// Package credentialprovider runs exec plugins on the host to get image registry credentials, as the upstream kubelet
// does (KEP-2133). Cloud registries issue credentials that expire within hours, so a Secret cannot hold them.
//
// The inputs are a CredentialProviderConfig, the plugin directory and the image to pull. The output is
// credentials per registry.
//
//	config.go    PURE  file → Providers, with all its errors
//	provider.go        runs a plugin: request on standard input, response on standard output
//	account.go         passes a pod's service account token to a plugin
//	files.go           reads the node's own config.json
//	cache.go           caches responses for the duration that they specify
//	match.go     PURE  whether a registry's pattern covers an image
package credentialprovider
