// Package static reads static pods from a directory of manifests and from a URL, and
// shows them in the API as mirror pods.
//
//	manifest.go    PURE  bytes → complete pods: UID, annotations, defaults, validation
//	directory.go   a directory, watched with inotify and read every 20 s
//	url.go         a URL, requested every 20 s
//	source.go      both sources as one list
//	mirror.go      mirror pods
//
// A manifest with an error is reported in the log and as an event. Other pods are unaffected, and the pod from the
// file's last valid version keeps running. Removing the file stops its pod.
package static
