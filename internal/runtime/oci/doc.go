// Package oci starts containers with libcontainer. Only this package and its subpackage import libcontainer, whose Go
// API changes in minor releases. Only the small proa-keeper binary may link this package, because libcontainer
// re-executes the calling binary for every container.
//
// The package owns libcontainer's state directory. To save memory, it reloads a container's configuration (100 KB with
// a seccomp profile) from there for the few calls that need it. The package only starts processes; the caller must wait
// for them.
package oci
