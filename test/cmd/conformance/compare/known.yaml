# The accepted differences, other than those of wording. A match applies to "REQUEST | PATH | OFFICIAL | PROA" for each
# value that differs in a response, and to the lines that the comparisons of discovery and identities print.
- versions: 1.34 1.35 1.36 1.37 1.38
  match: '^only proa has (preferred version metrics\.k8s\.io/|(resource|v[23] path) /apis/metrics\.k8s\.io/|v[23] field io\.k8s\.metrics\.)'
  reason: The metrics API is built in.
- versions: 1.34 1.35 1.36
  match: '(CSINode|csinodes).* \| \.status \| – \| \{}$|CSINode \S+ a with status = .* \| warnings|^only proa has .*storage\.v1\.(CSINode\.status|CSINodeStatus|StorageHealth)'
  reason: The Go type of CSINode always encodes an empty status, so that field must stay known. Nothing is ever stored in it.
- versions: 1.34 1.35
  match: '^ambiguous addresses: '
  reason: Addresses with leading zeros or in IPv4-mapped form stay invalid, because programs disagree on what they mean.
- versions: 1.34 1.35
  match: '^proa lacks: role (/system:controller:(expand-controller|persistent-volume-binder) get services$|kube-system/system::leader-locking\S+ \S+ configmaps)'
  reason: Upstream removed these permissions as unused. Raising the version would not revoke them.
- versions: 1.34 1.35 1.36 1.37 1.38
  match: 'resource /api/v1 \{"name":"namespaces/finalize"'
  reason: proa also serves GET and PATCH of this subresource, and does not remove routes.
- versions: 1.34 1.35 1.36
  match: '^v1/Pod POST a with spec\.resources\S* = (\{}|–|\[]) \| \.status\.qosClass \| BestEffort \| Burstable$'
  reason: Empty pod-level resources hid the containers' requests, a bug that 1.37 fixed. The class must match the one that the node agent enforces.
- versions: 1.34 1.35 1.36
  match: '^v1/Pod POST a/binding with target\.name = \S+ \| code 500, not 201'
  reason: A binding to an invalid node name stored a pod that failed validation from then on.
- versions: 1.34 1.35 1.36
  match: '^omitted claim statuses: 2, .* \| \.status\.resourceClaimStatuses \| – '
  reason: A status update that omits them keeps them, as in 1.37. Otherwise the controller would create the pod's claims again.
- versions: 1.34 1.35 1.36
  match: '^v1/ServiceAccount PUT a with\S* secrets\[0].* \| \.metadata\.managedFields \| – '
  reason: Those releases discarded all managed fields after an update in which a list entry lacked its key.
- versions: "1.34"
  match: '/ResourceClaim PUT a/status with metadata\..* \| \.metadata\.managedFields'
  reason: That release made the writer of a status a manager of metadata that it discarded.
- versions: "1.34"
  match: '/ResourceSlice \S+ a (without spec\.devices(\[0])?|with spec\.devices = \S+) \| \.metadata\.managedFields'
  reason: That release's Go type encoded an empty list of devices, which therefore had a manager.
- versions: "1.34"
  match: '^proa responds to operator GET \S+/exec\S+ with 403 '
  reason: Exec over WebSocket needs the create verb in every version. Before 1.35, permission to read was enough to run commands.
- versions: "1.34"
  match: '^only proa allows: node (create|patch|update) events\.events\.k8s\.io '
  reason: The node authorizer is the latest one. These are the Events that nodes may write through the core group in every version.
- versions: "1.35"
  match: '^proa lacks v[23] field \S+\.(PodSpec\.workloadRef|WorkloadReference\.\w+)( required)?$'
  reason: An alpha field that was off, and that the next release removed from the Go types.
- versions: "1.36"
  match: '^proa lacks v[23] field \S+\.(NodeAllocatableResourceClaimStatus\.resources|Device\.nodeAllocatableResourceMappings|NodeAllocatableResourceMapping\.\w+)( required)?$'
  reason: Likewise.
- versions: "1.36"
  match: '^v1/Pod PUT a/status with status\.nodeAllocatableResourceClaimStatuses.* \| \.metadata\.managedFields'
  reason: This alpha field is dropped by both servers, but its manager is recorded, and its list type has changed since.
- versions: "1.37"
  match: '^stop-signals: 1, .* \| \.spec\.containers\[0]\.lifecycle \| – '
  reason: proa implements this alpha field, and its earlier releases kept it. ContainerStopSignals=false drops it.
