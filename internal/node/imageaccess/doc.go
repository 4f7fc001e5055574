// Package imageaccess records which credentials pulled each image on a node. A pod that has none of them must
// authenticate with the registry before it may use an image that another pod pulled (KEP-2535).
//
// In: the credentials of a successful pull. Out: whether a pod may use an image without another pull. A Policy
// exempts images from this: by default those that no pod has pulled, like imported ones.
package imageaccess
