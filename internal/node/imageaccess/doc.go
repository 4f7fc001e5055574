// Package imageaccess records which credentials pulled each image on a node. A pod that has none of those
// credentials must authenticate with the registry before it may use an image that another pod pulled (KEP-2535).
//
// The agent records the credentials of each successful pull, and checks those records before it lets a pod use a local
// image. A Policy exempts some images from the check. By default, preloaded images, such as imported ones, are exempt.
package imageaccess
