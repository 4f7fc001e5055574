// Package imageaccess records which credentials pulled each image on a node. A pod that has none of those
// credentials must authenticate with the registry before it may use an image that another pod pulled (KEP-2535).
//
// The input is the credentials of each successful pull. The output is whether a pod may use an image without
// pulling it again. A Policy exempts images from the check; the default exempts images that no pod pulled,
// such as imported ones.
package imageaccess
