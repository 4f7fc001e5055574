# Deliberate differences between proa and upstream. An entry allows the differences that match all
# of its regular expressions: pod, key, upstream (value) and proa (value). A bug does not belong here.

# Defaults
- reason: Containers that name no seccomp profile get the runtime's default one (seccompDefault is on).
  key: ": process Seccomp$"
  upstream: ^0$
  proa: ^2$
- reason: That profile filters system calls. The pod "seccomp" compares the profiles themselves.
  pod: ^plain$
  key: ": syscall "
  proa: EPERM|ENOSYS
- reason: A node's InternalIP is the first address of its pod range, which stays when the host's addresses change.
  key: (status\.(host|pod)IPs?(\[0\]\.ip)?|env (HOST_IPS|POD_IPS|IP))$
  upstream: 192\.0\.2\.1
  proa: POD_IP
- reason: The issuer of service account tokens, and so their default audience, is https://kubernetes.default.svc. kubeadm appends the cluster domain.
  key: /token$
  upstream: for \[https://kubernetes.default.svc.cluster.local\]
  proa: for \[https://kubernetes.default.svc\]
- reason: Pods together are limited to the node's memory only if some of it is reserved.
  key: cgroup effective memory limit$
  upstream: ^\d{10,13}$
  proa: ^92233720368

# Isolation
- reason: A dropped capability may have the prefix CAP_. containerd ignores such a name and leaves the capability.
  pod: ^capabilities-misspelled$
  key: "^prefix: process Cap"
  proa: a80425db$
- reason: pause has no supplementary groups.
  key: pid 1 Groups$
  proa: ^$
- reason: The sandbox's own sysfs mount does not stay, so a container's read-only mount creates the superblock. The mount's options are the same.
  key: ": mount /sys$"
  upstream: ^sysfs ro,nosuid,nodev,noexec,relatime \(rw\);$
  proa: ^sysfs ro,nosuid,nodev,noexec,relatime \(ro\);$
- reason: In a user namespace, /dev/shm belongs to the pod's root, not to an unmapped user.
  key: ": file /dev/shm$"
  upstream: 65534:65534$
  proa: " 0:0$"
- reason: The mount's options show that owner.
  key: ": mount /dev/shm$"
  proa: ^tmpfs rw,nosuid,nodev,noexec,relatime \(rw,size=65536k,uid=SHIFTED,gid=SHIFTED\);$
- reason: A NUL byte in a variable is rejected before the container is created (CreateContainerError), not by the OCI runtime (StartError).
  pod: ^env-bytes$
  key: \[nul\]|\{nul\}|^nul|status\.(phase|conditions|observedGeneration)
- reason: The symbolic links in a volume belong to root. With another owner, fs.protected_symlinks would keep other users, root included, from following them.
  key: ": file "
  upstream: ^Lrwxrwxrwx
  proa: ^Lrwxrwxrwx 0:0 -> \.\.(data/|TIMESTAMP$)

# Storage
- reason: The sandbox's /etc/hostname and /etc/resolv.conf are kept in /run, not on the disk.
  key: ": mount /etc/(hostname|resolv.conf)$"
  upstream: ^(ext4|xfs|btrfs)
  proa: ^tmpfs
- reason: Secret, downward API and projected volumes are not sized by the pod's memory limit, so a small limit cannot make them fail. Containers cannot write to them.
  key: ": mount "
  upstream: ^tmpfs ro,relatime(,idmapped| shared)? \(rw,size=\d+k(,inode64)?,noswap\);$
  proa: ^tmpfs ro,relatime(,idmapped| shared)? \(rw(,inode64)?,noswap\);$
- reason: An image volume with one layer is a bind mount, not an overlay.
  pod: ^image-volume$
  key: ": mount /v/"
  proa: ^\w+ ro,
- reason: An image's size is what it takes on the disk, unpacked, not the size of its download.
  key: event Normal Pulled$
  upstream: ^Successfully pulled
  proa: ^Successfully pulled

# Timing
- reason: Images are pulled while the sandbox and the volumes are set up, not afterwards.
  pod: &blocked ^(unknown-handler|sysctl-invalid|hostname-fqdn-that-is-too-long|volume-errors|volume-appears|claim-missing)$
  key: event Normal Pulled$
  upstream: absent
- reason: The sandbox is created while the volumes are set up, so a pod that waits for a volume already has its address.
  pod: *blocked
  key: status\.(podIP|conditions\[PodReadyToStartContainers\]\.message)
- reason: The status is kept current while a postStart hook runs. The kubelet reports nothing until the hook returns.
  pod: ^(post-start-blocks|start-order)$
  key: "^step \\d: status\\.(podIP|\\w+Statuses\\[\\w+\\]\\.(containerID|imageID|resources|user))"
  upstream: ^(\(absent\))?$
- reason: The status is kept current while a pod terminates. The kubelet reports nothing until all containers have stopped.
  pod: ^stop-order$
  key: "^step 4: status\\.(observedGeneration|conditions|containerStatuses\\[b\\])"
- reason: Deleting a pod interrupts a postStart hook. The kubelet waits for the hook without limit, and then starts the remaining containers.
  pod: ^delete-in-post-start$
  key: "next|postStart: marks|^end: status\\.(phase|conditions)"
- reason: A second deletion with a shorter grace period takes effect, and signals the container again. The kubelet waits out the first period.
  pod: ^delete-again$
  key: "^main: marks$"
  proa: SIGTERM SIGTERM $

# Logs and messages
- reason: An additional event explains a main process that exits with code 0 and is restarted.
  key: event Normal MainProcessEnded$
- reason: tailLines counts lines. The kubelet counts entries of the log file, and so cuts lines longer than 16 KiB.
  pod: ^logs$
  key: ^step (9|10) log$
- reason: Some error messages name the cause more precisely. Reasons and exit codes are the same.
  pod: ^(create-errors|env-files|sub-paths|pull-missing|sysctl-invalid|unknown-handler|start-errors-setup|volume-errors|probes-misbehave)$
  key: '(event Warning Failed(CreatePodSandBox|Mount)?|no-port.: event Warning Unhealthy|state\.(waiting|terminated)\.message)$'
  upstream: ^[^(]
  proa: ^[^(]
