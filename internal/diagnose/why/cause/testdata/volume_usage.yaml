a claim within its request:
  objects:
  - &uploads {<<: *claim, spec: {volumeName: pv, resources: {requests: {storage: 10Mi}}}, status: {phase: Bound, capacity: {storage: 10Mi}}}
  - &uploadsVolume {apiVersion: v1, kind: PersistentVolume, metadata: {name: pv}, spec: {local: {path: /s/pv}}, status: {phase: Bound}}
  - *node
  volumes:
    one: [&small {path: /s/pv, volume: pv, claim: ns/data, requestedBytes: 10485760, usedBytes: 1048576, onNodeDisk: true, measured: "2026-01-01T00:00:00Z"}]
  want: ['info .*data holds 1.0 MiB of the requested 10Mi, on node one']

a survey omits a claim within its request:
  objects: [*uploads, *uploadsVolume, *node]
  survey: true
  volumes: {one: [*small]}

a claim beyond its request:
  objects: [*uploads, *uploadsVolume, *node]
  volumes: {one: [&large {<<: *small, usedBytes: 1073741824}]}
  want: ['warning .*data holds 1.0 GiB, more than the requested 10Mi, on node one: its capacity is not enforced']

a survey notes a claim beyond its request:
  objects: [*uploads, *uploadsVolume, *node]
  survey: true
  volumes: {one: [*large]}
  want: ['info .*data holds 1.0 GiB, more than']

a claim fills its node's disk:
  objects:
  - *uploads
  - *uploadsVolume
  - &full {<<: *node, status: {capacity: {ephemeral-storage: 2Gi}, conditions: [{type: Ready, status: "True"}, {type: DiskPressure, status: "True"}]}}
  volumes: {one: [*large]}
  want: ['error .*data holds 1.0 GiB, more than .* evicts pods.*-> $']

a full node names its large volumes on that disk:
  objects: [*full]
  volumes:
    one:
    - {<<: *small, claim: ns/small}
    - {<<: *large, claim: ns/elsewhere, onNodeDisk: false}
    - {<<: *large, claim: "", volume: "", path: /s/left, usedBytes: 209715200}
    - *large
  want: ['error node/one is low on disk space.*MiB on node one.*-> free disk space on the node,']

a directory without a volume:
  objects: [*node]
  survey: true
  volumes: {one: [*small, {<<: *large, claim: "", volume: "", path: /s/left}, {<<: *large, claim: "", volume: "", path: /replaced, setAside: true}]}
  want: ['info .*one has data that no volume owns, and that backups include: /s/left \(1.0 GiB\) ->']

a host has returned with a copy of a claim:
  objects:
  - &restored {<<: *uploads, metadata: {name: data, namespace: ns, uid: data}}
  - &restoredVolume
    apiVersion: v1
    kind: PersistentVolume
    metadata: {name: pv, annotations: {pv.kubernetes.io/provisioned-by: proa.dev/local-path, proa.dev/copy: X}}
    spec:
      local: {path: /d/storage/pv}
      claimRef: {namespace: ns, name: data, uid: data}
      nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [two]}]}]}}
    status: {phase: Bound}
  - *node
  volumes: &returned
    one: [&copy {path: /s/pv, copyOf: ns/data, usedBytes: 1048576, measured: "2026-01-01T00:00:00Z", modified: "2025-12-31T23:00:00Z"}]
  want: &switchBack
  - 'warning .*one has another copy of claim ns/data, last written at 2025-12-31 23:00:00 UTC.*`proa volume move ns/data --to one --use-existing`'

a survey has the copy of a claim:
  objects: [*restored, *restoredVolume, *node]
  survey: true
  volumes: *returned
  want: *switchBack

a node of an earlier release has the copy of a claim:
  objects: [*restored, *restoredVolume, *node]
  survey: true
  volumes: {one: [{<<: *copy, copyOf: "", modified: null}]}
  want: ['warning .*one has another copy of claim ns/data: .*--use-existing`']

the copy of a claim whose volume is gone:
  objects: [*node]
  survey: true
  volumes: *returned
  want: ['info .*one has another copy of claim ns/data, last written at .* may have writes that exist nowhere else -> $']

lost data of the built-in class:
  objects:
  - &lost {<<: *uploads, metadata: {name: data, namespace: shop, annotations: {proa.dev/missing-data: it was lost}}}
  - {<<: *uploadsVolume, metadata: {name: pv, annotations: {pv.kubernetes.io/provisioned-by: proa.dev/local-path}}}
  want: ['error .*data lacks its data.* -> restore it from a backup with `proa restore SOURCE --claim shop/data`']

lost data of a local volume:
  objects: [*lost, *uploadsVolume]
  want: ['error .*data lacks its data.* -> put its data back in /s/pv on its node']
