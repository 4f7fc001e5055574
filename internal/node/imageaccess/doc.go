// Package imageaccess records which credentials pulled each image on a node. A pod that has none of them must
// authenticate with the registry before it may use an image that another pod pulled (KEP-2535).
//
// In: the credentials of a successful pull. Out: whether a pod may use an image without another pull. Images that no
// pod has pulled, like imported ones, are available to all pods.
package imageaccess
