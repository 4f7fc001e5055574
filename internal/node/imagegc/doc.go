// Package imagegc removes unused images when the disk gets full.
//
// The inputs are the runtime's images and containers, and the usage of the image file system. The outputs are image removals, and
// an event if too little space was freed.
//
//	plan.go     PURE: images with their usage, and the disk → what to remove, in order
//	collect.go  the I/O loop: every five minutes, or when Collect is called because the node is under disk pressure
//
// Last-use times are not persisted. After a restart, every image counts as newly detected, so no image expires too early.
package imagegc
