// Package rootless lets an ordinary user run a cluster. It makes namespaces in which that user is
// root, and runs the same commands there as root of the machine does outside.
//
//	proa up ─▶ Run ─┬▶ user namespace: root is the user, the others are of /etc/subuid and /etc/subgid
//	                ├▶ mount, network, cgroup, IPC and UTS namespaces, with private /run, /var/lib and /var/log
//	                ├▶ pasta or slirp4netns: the way out, and the ports of API server and services
//	                └▶ proa up, as root in them
//
// The namespaces are kept by a process that sleeps (Hold). They outlive every proa process, and the
// containers in them; `proa down --purge` removes them. After a reboot they are made again.
//
// The processes are in a cgroup that belongs to the user: a scope of the user's systemd, or one that
// the machine's administrator has given to the calling process.
package rootless
