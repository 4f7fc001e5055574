// Package execute performs the actions that package podlife requests. It makes no decisions: a failure is returned as
// an Outcome with the reason that the container's status shows.
//
//	execute.go   dispatch of actions
//	resize.go    ResizePod, EnsureCgroup
//	volumes.go   MountVolumes, UnmountVolumes
//	sandbox.go   CreateSandbox, StopSandbox, RemoveSandbox
//	image.go     PullImage (credentials.go: pull secrets; hint.go: explains failures)
//	start.go     StartContainer (files.go: /etc/hosts and termination message)
//	hook.go      RunHook
//	stop.go      StopContainer, RemoveContainer
//	data.go      RemoveData
//	userns.go    ID ranges of pods with their own user namespace
//	ports.go     interfaces of volumes
package execute
