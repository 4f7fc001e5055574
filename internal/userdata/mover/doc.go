// Package mover gives claims a new copy of their data: from their own node in a move, or from a backup in a restore (ADR 43).
// It runs in the command. Package transfer is the nodes' side, and package relocation has the states of a volume.
//
// Both fill staged copies on the target nodes while the pods run (route.go), and then take the same steps (cutover.go):
//
//	step      the claims' copies  if the command or a node dies
//	fence     the old ones        the fences expire, the pods start on the old copies, and the targets delete the staged ones
//	stop      the old ones        the same
//	complete  the old ones        the same
//	verify    the old ones        the same, but a target that has missed the outcome sets its sealed copy aside
//	commit    the new ones        a controller commits the other volumes, and the targets install their copies
//	install   the new ones        the same
//	lift      the new ones        the pods start; a source keeps its spare copy until the command is repeated
//	discard   the new ones
//
// A move can instead switch claims to the copies that the target already has (existing.go). It then stages and discards nothing.
// Claims leave a node that does not respond only once its host is declared to be off (lost.go).
//
// Nothing is locked before the fences. If two moves want the same claims, the one that loses starts again.
package mover
