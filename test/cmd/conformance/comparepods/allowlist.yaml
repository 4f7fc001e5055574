# Deliberate differences between proa and upstream. Each one is also on one of the manual's two pages of differences. A bug does not belong here.
#
# An entry allows a difference if its regular expressions match the pod (optional), the key and both values, and if the
# values are equal apart from those matches.

# Defaults
- reason: Containers that name no seccomp profile get the runtime's default one (seccompDefault is on).
  key: ": process Seccomp$"
  upstream: ^0$
  proa: ^2$
- reason: That profile filters system calls. The pod "seccomp" compares the profiles themselves.
  pod: ^plain$
  key: "^main: syscall "
  upstream: ^(E[A-Z0-9]+)?$
  proa: ^(EPERM|ENOSYS)$
- reason: One of them is keyctl.
  pod: ^plain$
  key: "^main: syscall keyring$"
  upstream: ^keyring;.* ok$
  proa: ^ EPERM$
- reason: On a single host, a node's InternalIP is the first address of its pod range, which stays when the host's addresses change.
  key: (status\.(host|pod)IPs?(\[0\]\.ip)?|env (HOST_IPS|POD_IPS|IP))$
  upstream: 192\.0\.2\.1\b
  proa: POD_IP
- reason: The issuer of service account tokens, and so their default audience, is https://kubernetes.default.svc. kubeadm appends the cluster domain.
  key: /token$
  upstream: https://kubernetes\.default\.svc\.cluster\.local
  proa: https://kubernetes\.default\.svc

# Isolation
- reason: A dropped capability may have the prefix CAP_. containerd ignores such a name and leaves the capability.
  pod: ^capabilities-misspelled$
  key: "^prefix: process Cap(Bnd|Eff|Prm)$"
  upstream: a80425fb$
  proa: a80425db$
- reason: pause has no supplementary groups.
  key: ": pid 1 Groups$"
  upstream: ^[\d ]+$
  proa: ^$
- reason: A container's read-only mount creates the superblock of its /sys. The mount's options are the same.
  key: ": mount /sys$"
  upstream: \(rw\);$
  proa: \(ro\);$
- reason: In a user namespace, /dev/shm belongs to the pod's root, not to an unmapped user.
  key: ": file /dev/shm$"
  upstream: " 65534:65534$"
  proa: " 0:0$"
- reason: The mount's options show that owner.
  key: ": mount /dev/shm$"
  upstream: size=65536k
  proa: size=65536k,uid=SHIFTED,gid=SHIFTED
- reason: The symbolic links in a volume belong to root. With another owner, fs.protected_symlinks would keep other users, root included, from following them.
  key: ": file "
  upstream: ^Lrwxrwxrwx \d+:\d+ -> \.\.
  proa: ^Lrwxrwxrwx 0:0 -> \.\.

# Storage
- reason: An image volume with one layer is a bind mount, not an overlay.
  pod: ^image-volume$
  key: "^main: mount /v/(all|sub)$"
  upstream: "^overlay "
  proa: &disk ^(ext4|xfs|btrfs) | \(rw.*\)
- reason: Secret, downward API and projected volumes are not sized by the pod's memory limit, so a small limit cannot make them fail. Containers cannot write to them.
  key: ": mount "
  upstream: ^tmpfs ro,relatime(,idmapped| shared)? \(rw,size=\d+k
  proa: ^tmpfs ro,relatime(,idmapped| shared)? \(rw
- reason: An image's size is what it takes on the disk, unpacked, not the size of its download.
  key: event Normal Pulled$
  upstream: "Image size: \\d+"
  proa: "Image size: \\d+"

# The status is more current than the kubelet's, which reports nothing while it starts or stops containers.
- reason: The status of a terminating pod acknowledges the deletion.
  pod: ^stop-order$
  key: '^step 4: status(\.conditions\[\w+\])?\.observedGeneration$'
  upstream: ^1$
  proa: ^2$
- reason: It shows that a container has exited, and that the pod is no longer ready.
  pod: ^stop-order$
  key: '^step 4: status\.(conditions\[(Containers)?Ready\]\.status|containerStatuses\[b\]\.(ready|started|state\.running\.startedAt))$'
  upstream: ^([Tt]rue|TIME)$
  proa: ^([Ff]alse|\(absent\))$
- reason: It has the details of that exit.
  pod: ^stop-order$
  key: '^step 4: status\.(conditions\[(Containers)?Ready\]\.(reason|message)|containerStatuses\[b\]\.state\.terminated\.\w+)$'
  upstream: &absent ^\(absent\)$
  proa: '^(ContainersNotReady|containers with unready status: \[b\]|RUNTIME://ID|1|Error|TIME)$'

# Events and logs
- reason: An additional event explains a main process that exits with code 0 and is restarted.
  key: event Normal MainProcessEnded$
  upstream: *absent
  proa: ^The main process exited with code 0.*
- reason: A hook's fallback from HTTPS to HTTP is reported. The kubelet creates this event too, but its own event filter drops it.
  pod: ^http-hooks$
  key: event Warning LifecycleHTTPFallback$
  upstream: *absent
  proa: ^request to HTTPS lifecycle hook POD_IP:8080 got HTTP response, retry with HTTP succeeded$
- reason: tailLines counts lines. The kubelet counts entries of the log file, and so cuts lines longer than 16 KiB.
  pod: ^logs$
  key: ^step (9|10) log$
  upstream: ^.*, (16384 bytes, hash 796a84834f64|34465 bytes, hash 07bc16697039)$
  proa: ^.*, (32768 bytes, hash b963bcf45d54|149155 bytes, hash 7bcef8ed5930)$

# Error messages that name the cause more precisely, or lack containerd's wording. Reasons and exit codes are the same.
- reason: The message says where a command can come from.
  pod: ^create-errors$
  key: &message (event Warning Failed|state\.waiting\.message)$
  upstream: no command specified$
  proa: "no command specified: neither the container nor its image has one$"
- reason: The message names the user.
  pod: ^create-errors$
  key: *message
  upstream: no users found$
  proa: "unable to find user nobody-here: no matching entries in passwd file$"
- reason: The message names the env file and its error.
  pod: ^env-files$
  key: *message
  upstream: couldn't parse env file$
  proa: 'couldn''t parse env file "\w+" of volume "v": .+'
- reason: The message names the env file by its volume, not by its path on the host.
  pod: ^env-files$
  key: *message
  upstream: in file "/var/lib/AGENT/pods/UID/volumes/kubernetes.io~empty-dir/
  proa: in file "
- reason: The message names the volume mount.
  pod: ^sub-paths$
  key: *message
  upstream: ^
  proa: 'failed to (prepare subPath|expand subPathExpr) for volumeMount "v" of container "\w+": '
- reason: The message names the registry that was asked.
  pod: ^pull-missing$
  key: *message
  upstream: 'failed to pull and unpack image "\S+": failed to resolve reference "\S+": '
  proa: 'pull \S+: no such image: asked http://REGISTRY: | \(REGISTRY has no such image or tag\)'
- reason: The message about a rejected sysctl is not runc's.
  pod: ^sysctl-invalid$
  key: event Warning FailedCreatePodSandBox$
  upstream: 'failed to start sandbox "ID": failed to write sysctl .* write \S+/sys/'
  proa: 'run pod sandbox \S+: start sandbox: sandbox ID: set sysctl: write /proc/sys/'
- reason: The message about an unknown handler lacks containerd's prefix.
  pod: ^unknown-handler$
  key: event Warning FailedCreatePodSandBox$
  upstream: 'unable to get OCI runtime for sandbox "ID": '
  proa: ^
- reason: The message about a hostPath of the wrong type is worded differently.
  pod: ^volume-errors$
  key: event Warning FailedMount$
  upstream: 'it''s a Directory'
  proa: 'it''s a directory'

# Output that upstream loses
- reason: An exec with a terminal sends its output after the end of its input too.
  pod: ^exec-tty-input-ends$
  key: '^step 1 stdout$'
  upstream: '^'
  proa: 'late\\r\\n'
- reason: Logs include rotated files.
  pod: ^logs-after-rotation$
  key: 'log$'
  upstream: '^"after\\n"$'
  proa: '^"before("|.*, 10470014 bytes, hash 5065bacf2280)$'
- reason: tailLines includes a line of the other stream that interrupts a long line.
  pod: ^logs-interleaved-partial$
  key: '^step 1 log$'
  upstream: '^.*, 5004 bytes, hash f3ef4e1679c9$'
  proa: '^.*, 5010 bytes, hash 8dc90d0dcd3d$'
- reason: An evicted pod keeps its logs until it is deleted or the disk is under pressure.
  pod: ^evicted-loses-containers$
  key: '^main: log$'
  upstream: '^error: unable to retrieve container logs .*'
  proa: '^"hello\\n"$'

# Rare settings
- reason: A sidecar's host port, which the scheduler reserves, is forwarded.
  pod: ^sidecar-host-port$
  key: '^step 1$'
  upstream: '^error: .* connection refused$'
  proa: *absent
- reason: So the sidecar gets the request.
  pod: ^sidecar-host-port$
  key: '^sidecar: request /dial'
  upstream: *absent
  proa: '.+'
- reason: The downward API always falls back to the pod's limit.
  pod: ^downward-default-limits$
  key: '(/cpu|INIT_CPU)$'
  upstream: '^"(\d+000|0)"$'
  proa: '^"500"$'
- reason: The container's own cgroups are not mounted if a volume at /sys would hide them, and readOnly is recursive there.
  pod: ^host-sys$
  key: '^main: mount /sys/'
  upstream: '^\w+ r[ow],nosuid,nodev,noexec,[^;]*;| r[ow],'
  proa: ' ro,'
- reason: A critical pod that cannot fit has the same reason as other pods.
  pod: ^critical-pod-cannot-fit$
  key: 'status\.reason$'
  upstream: '^UnexpectedAdmissionError$'
  proa: '^OutOfcpu$'
- reason: A pod keeps the reason and message with which a controller has failed it.
  pod: ^failed-by-controller$
  key: ': status\.(reason|message)$'
  upstream: *absent
  proa: '^[Mm]ine$'
- reason: A static pod's UID is hashed before defaults are applied, so that an upgrade does not restart it. Spelling out a default does.
  pod: ^static-explicit-default$
  key: '^main#2: marks$'
  upstream: *absent
  proa: '^start idle SIGTERM exit $'
- reason: After an image update, the kubelet briefly reports the new container as ready before its startup probe has passed, and the step ends there.
  pod: ^random-
  key: '^step 2: status\.containerStatuses\[main0\]\.started$'
  upstream: ^false$
  proa: ^true$

# The node as a DaemonSet sees it
- reason: The kubelet's private certificates, checkpoints and markers do not exist.
  pod: ^node-agent
  key: ": node file /var/lib/AGENT/(\\w+_state|checkpoints|image_manager|pki|pods/UID/plugins)$"
  upstream: ^[-d]$
  proa: *absent
- reason: The CRI socket has proa's name, because containerd's own API is not served.
  pod: ^node-agent
  key: ": node socket /run/containerd/containerd\\.sock$"
  upstream: ^ok$
  proa: ^ENOENT$
- reason: The same, for proa's socket.
  pod: ^node-agent
  key: ": node socket /run/proa-cri/cri\\.sock$"
  upstream: ^ENOENT$
  proa: ^ok$
- reason: The InternalIP of a cluster on one host is the first address of its pod range.
  pod: ^node-agent-host-network$
  key: ": node address is on eth0$"
  upstream: ^true$
  proa: ^false$
