// Package cri is the node agent's client of the Container Runtime Interface. It calls an in-process
// runtime directly (InProcess) and an external runtime over gRPC (Dial). Both are used through the
// Runtime and Images interfaces.
package cri
