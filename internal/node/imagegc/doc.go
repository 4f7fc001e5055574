// Package imagegc removes unused images when the disk gets full.
//
// In: images and containers, from the runtime, and how full the image file system is. Out: removals, and an event when they free too
// little.
//
//	plan.go     PURE: images with their usage, and the disk → what to remove, in order
//	collect.go  the I/O loop: every five minutes, or when Collect is called because the node is under disk pressure
//
// When an image was last used is not stored: after a restart every image counts as just seen, so that none is removed for its age too
// early.
package imagegc
