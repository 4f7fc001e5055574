// Package why reads what the API, the scheduler and the nodes know, for `proa why` and `proa ui`. Packages cause and
// explain derive the findings and render them.
//
//	question.go  what a command's arguments refer to
//	catalog.go   the cluster's resources, and reading them
//	session.go   the loop that fills a snapshot with what package cause needs
//	pod.go       the history of the pods with a name
//	evidence.go  a pod's logs and sockets, and its node's images
package why
