// Package transfer is a node's side of moving and restoring volumes (ADR 43). Package mover is the command's.
//
// A command opens a session on each node that it needs, and then runs operations:
//
//	describe  any node  reports the volume's directory
//	inspect   target    also reports when its files were last changed
//	offer     source    measures it, and prepares to send it
//	stage     target    creates an empty staged copy
//	pull      target    copies the changes from a source on the same host
//	push      source    sends them to the target's HTTPS server, which probe has reached
//	send      source    sends them to the command
//	receive   target    applies a delta from the command
//	complete  target    notes that a command on its host has written and synced the whole copy itself
//	verify    target    confirms that the copy has had a last delta and that its volume is fenced, and seals it (sealed.go)
//	install   target    makes a sealed copy that has become the claim's the volume's directory
//	discard   source    deletes the volume's directory, if that is a spare copy
//
// The node keeps no record of a transfer. It reads the PersistentVolume before it changes the volume's directory, so that no
// late or mistaken request can replace or delete the claim's copy. That also decides what becomes of a copy whose
// command is gone or suspended, even after a restart (settle.go).
package transfer
