// Package selective restores one namespace or claim of a backup into a running cluster, and lists what a backup has.
//
// A restore reads the backup once. It decodes the objects (state.go), and stages the data of the claims on their nodes (package
// mover, ADR 43). It changes the cluster only when the whole backup has proved intact. A namespace then takes these steps (ADR 46):
//
//	step     what is written                                        if the command or the server dies
//	begin    the namespace, held; volumes, reserved for the claims  nothing runs
//	data     the volumes' files                                     the same; the cutover is all or nothing
//	objects  all objects, dependents first and pods gated           the server finishes without the command
//	start    the pods' nodes; the release of the namespace          the same
//
// A repetition reads what is there, and completes it. The deciders are pure: copy.go and isolation.go make a copy of the saved
// objects, plan.go compares them with the cluster's, and order.go sorts them. changes.go lists how they may differ from the backup's.
package selective
