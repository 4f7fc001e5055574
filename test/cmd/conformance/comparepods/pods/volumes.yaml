# Volumes are mounted below /v, which the probe's report covers.
- name: empty-dirs
  spec:
    volumes: [{name: disk, emptyDir: {}}, {name: memory, emptyDir: {medium: Memory}}, {name: sized, emptyDir: {medium: Memory, sizeLimit: 1Mi}}, {name: unused, emptyDir: {}}]
    containers:
    - command: [probe, write /v/disk/file x, write /v/sized/big 2000000*x, write /v/read-only/file x, report mounts files, idle]
      resources: {limits: {memory: 100Mi}}
      volumeMounts:
      - {name: disk, mountPath: /v/disk}
      - {name: disk, mountPath: /v/read-only, readOnly: true}
      - {name: memory, mountPath: /v/memory}
      - {name: sized, mountPath: /v/sized}
- name: mount-paths
  spec:
    volumes: [{name: a, emptyDir: {}}, {name: b, emptyDir: {medium: Memory}}]
    containers:
    - command: [probe, "await etc:idle", report mounts files, idle] # the later containers create mount points in its volumes
      volumeMounts:
      - {name: b, mountPath: /v/outer/deep/inner}
      - {name: a, mountPath: /v/outer/}
      - {name: b, mountPath: v/relative}
      - {name: b, mountPath: "/v/with space/../x y"}
      - {name: b, mountPath: /link}
      - {name: b, mountPath: /data}
    - {name: shm, command: &mounts [probe, report mounts files, idle], volumeMounts: [{name: b, mountPath: /dev/shm}, {name: b, mountPath: /var/run}]}
    - {name: etc, command: *mounts, volumeMounts: [{name: a, mountPath: /etc, subPath: etc}], securityContext: {readOnlyRootFilesystem: true}}
- name: config-volumes
  metadata: {labels: {b: "2", a: "1"}, annotations: {note: "two\nlines \"quoted\" ü"}}
  objects:
  - &config {kind: ConfigMap, metadata: {name: c}, data: {a: one, .hidden: two, empty: ""}, binaryData: {binary: AP8=}}
  - &secret {kind: Secret, metadata: {name: s}, stringData: {a: secret, b: other}}
  - {apiVersion: v1, kind: ServiceAccount, metadata: {name: robot}}
  spec:
    serviceAccountName: robot
    serviceAccount: robot
    volumes: &volumes
    - {name: config, configMap: {name: c}}
    - {name: items, configMap: {name: c, defaultMode: 0400, optional: true, items: [{key: a, path: x/y/z, mode: 0755}, {key: a, path: zero, mode: 0}, {key: none, path: none}]}}
    - {name: secret, secret: {secretName: s, defaultMode: 0600, items: [{key: b, path: dir/b}]}}
    - {name: missing, secret: {secretName: missing, optional: true}}
    - name: downward
      downwardAPI:
        defaultMode: 0640
        items:
        - {path: labels, fieldRef: {fieldPath: metadata.labels}, mode: 0444}
        - {path: note, fieldRef: {fieldPath: "metadata.annotations['note']"}}
        - {path: cpu, resourceFieldRef: {containerName: main, resource: limits.cpu, divisor: 1m}}
    - name: projected
      projected:
        defaultMode: 0440
        sources:
        - configMap: {name: c, items: [{key: a, path: from/config}]}
        - configMap: {name: missing, optional: true}
        - secret: {name: s, optional: false, items: [{key: a, path: from/secret}]}
        - downwardAPI: {items: [{path: name, fieldRef: {fieldPath: metadata.name}}]}
        - serviceAccountToken: {path: token, audience: other, expirationSeconds: 600}
        - clusterTrustBundle: {name: missing, optional: true, path: named}
        - clusterTrustBundle: {signerName: example.test/none, labelSelector: {matchLabels: {a: b}}, optional: true, path: selected}
    - {name: disk, emptyDir: {}}
    - {name: memory, emptyDir: {medium: Memory}}
    containers: &reader
    - command: [probe, write /v/disk/new x, write /v/config/new x, report mounts files, idle]
      volumeMounts:
      - {name: config, mountPath: /v/config}
      - {name: items, mountPath: /v/items}
      - {name: secret, mountPath: /v/secret}
      - {name: missing, mountPath: /v/missing}
      - {name: downward, mountPath: /v/downward}
      - {name: projected, mountPath: /v/projected}
      - {name: disk, mountPath: /v/disk}
      - {name: disk, mountPath: /v/sub, subPath: a/b}
      - {name: memory, mountPath: /v/memory}
      - {name: secret, mountPath: /v/file, subPath: dir/b}
- name: config-volumes-group
  objects: [*config, *secret]
  spec: {securityContext: {runAsUser: 1000, fsGroup: 2000, fsGroupChangePolicy: OnRootMismatch}, volumes: *volumes, containers: *reader}
- name: config-volumes-user
  objects: [*config, *secret]
  spec: {securityContext: {runAsUser: 1000}, automountServiceAccountToken: false, volumes: *volumes, containers: *reader}
- name: annotations-volume
  spec:
    volumes: [{name: v, downwardAPI: {items: [{path: annotations, fieldRef: {fieldPath: metadata.annotations}}]}}]
    containers: [{command: *mounts, volumeMounts: [{name: v, mountPath: /v}]}]
- name: volume-updates
  objects: [*config]
  spec:
    volumes: [{name: c, configMap: {name: c}}, {name: late, secret: {secretName: s, optional: true}}, {name: d, downwardAPI: {items: [{path: labels, fieldRef: {fieldPath: metadata.labels}}]}}]
    containers:
    - command: [probe, idle]
      volumeMounts: [{name: c, mountPath: /v/c}, {name: c, mountPath: /v/fixed, subPath: a}, {name: late, mountPath: /v/late}, {name: d, mountPath: /v/d}]
  steps:
  - wait: up
  - apply: {kind: ConfigMap, metadata: {name: c}, data: {a: changed, new: key}}
  - apply: *secret
  - sleep: 2
  - patch: {metadata: {labels: {added: label}}}
  - exec: {command: [probe, watch /v/c/new key, watch /v/late/b other, watch /v/d/labels added, sleep 2s, tree /v]}
- name: volume-appears
  spec: {volumes: [{name: c, configMap: {name: c}}], containers: [{command: [probe, tree /v, idle], volumeMounts: [{name: c, mountPath: /v}]}]}
  steps: [{until: event=FailedMount observed}, {apply: *config}, {until: up}]
- name: volume-errors
  objects: [*config, *secret]
  spec:
    volumes:
    - {name: a, secret: {secretName: missing}}
    - {name: b, configMap: {name: c, items: [{key: none, path: p}]}}
    - {name: c, secret: {secretName: s, items: [{key: none, path: p}]}}
    - {name: d, projected: {sources: [{secret: {name: missing}}]}}
    - {name: e, hostPath: {path: /var/lib/host/missing, type: Directory}}
    - {name: f, hostPath: {path: /var/lib/host/dir, type: File}}
    containers:
    - volumeMounts: [{name: a, mountPath: /a}, {name: b, mountPath: /b}, {name: c, mountPath: /c}, {name: d, mountPath: /d}, {name: e, mountPath: /e}, {name: f, mountPath: /f}]
  steps: [{wait: event=FailedMount}, {sleep: 3}, {until: observed}]
  racy: volumeMounts # the kubelet's first status lacks them
- name: unused-volume-missing
  spec: {volumes: [{name: a, secret: {secretName: missing}}], containers: [{command: [probe, idle]}]}
- name: host-paths
  spec:
    securityContext: {fsGroup: 2000}
    volumes:
    - {name: dir, hostPath: {path: /var/lib/host/dir, type: Directory}}
    - {name: link, hostPath: {path: /var/lib/host/link}}
    - {name: untyped, hostPath: {path: /var/lib/host/untyped/new}}
    - {name: new-dir, hostPath: {path: /var/lib/host/new/dir, type: DirectoryOrCreate}}
    - {name: new-file, hostPath: {path: /var/lib/host/new-file, type: FileOrCreate}}
    - {name: device, hostPath: {path: /dev/null, type: CharDevice}}
    containers:
    - command: *mounts
      volumeMounts:
      - {name: dir, mountPath: /v/dir, readOnly: true, recursiveReadOnly: Enabled}
      - {name: dir, mountPath: /v/possible, readOnly: true, recursiveReadOnly: IfPossible}
      - {name: dir, mountPath: /etc/hosts, subPath: file}
      - {name: link, mountPath: /v/link, mountPropagation: HostToContainer}
      - {name: untyped, mountPath: /v/untyped}
      - {name: new-dir, mountPath: /v/new-dir}
      - {name: new-file, mountPath: /v/new-file}
      - {name: device, mountPath: /v/device}
- name: propagation
  spec:
    volumes: [{name: v, hostPath: {path: /var/lib/host/propagation, type: DirectoryOrCreate}}]
    containers:
    - {name: receiver, command: &receive [probe, mark waiting, await sender:idle, report mounts, write /v/m/x x, idle], volumeMounts: [{name: v, mountPath: /v, readOnly: true, mountPropagation: HostToContainer}]}
    - {name: private, command: *receive, volumeMounts: [{name: v, mountPath: /v, mountPropagation: None}]}
    - name: sender
      command: [probe, await receiver:waiting, await private:waiting, mount /v/m, report mounts, idle]
      securityContext: {privileged: true}
      volumeMounts: [{name: v, mountPath: /v, mountPropagation: Bidirectional}]
- name: sub-paths
  objects: [*config]
  spec:
    volumes: [{name: v, emptyDir: {}}, {name: c, configMap: {name: c}}]
    containers:
    - command: *mounts
      env: [{name: DIR, value: x/y}]
      volumeMounts: [{name: v, mountPath: /v/all}, {name: v, mountPath: /v/expr, subPathExpr: $(DIR)/z}, {name: c, mountPath: /v/missing, subPath: missing}]
    - {name: unset, volumeMounts: [{name: v, mountPath: /v, subPathExpr: $(UNSET)}]}
    - {name: parent, env: [{name: DIR, value: ..}], volumeMounts: [{name: v, mountPath: /v, subPathExpr: $(DIR)}]}
    - {name: absolute, env: [{name: DIR, value: /etc}], volumeMounts: [{name: v, mountPath: /v, subPathExpr: $(DIR)}]}
  steps: [{until: "main:idle main=ready unset=CreateContainerConfigError parent=CreateContainerConfigError absolute=CreateContainerConfigError"}]
- name: image-volume
  spec:
    volumes: [{name: v, image: {reference: "registry.test/content:1", pullPolicy: IfNotPresent}}]
    containers: [{command: *mounts, volumeMounts: [{name: v, mountPath: /v/all}, {name: v, mountPath: /v/sub, subPath: dir}]}]
- name: claim
  objects:
  - kind: PersistentVolumeClaim
    metadata: {name: claim}
    spec: {volumeName: claim, storageClassName: "", accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
    status: {phase: Bound, capacity: {storage: 1Gi}}
  - kind: PersistentVolume
    metadata: {name: claim}
    spec:
      capacity: {storage: 1Gi}
      accessModes: [ReadWriteOnce]
      claimRef: {namespace: claim, name: claim}
      local: {path: /var/lib/host/local}
      nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/os, operator: Exists}]}]}}
  spec:
    securityContext: {fsGroup: 2000}
    volumes: [{name: v, persistentVolumeClaim: {claimName: claim}}]
    containers: [{command: *mounts, volumeMounts: [{name: v, mountPath: /v}]}]
- name: claim-missing
  spec: {volumes: [{name: v, persistentVolumeClaim: {claimName: missing, readOnly: true}}], containers: [{volumeMounts: [{name: v, mountPath: /v}]}]}
  steps: [{until: event=FailedMount observed}]
  racy: FailedMount|volumeMounts # the message lists the volumes that are not mounted yet
- name: disabled-features
  # The feature gates of these fields are off by default, so they must have no effect.
  objects: [*config, *secret]
  spec:
    volumes:
    - {name: e, emptyDir: {mode: 0700}}
    - {name: c, configMap: {name: c, defaultUser: 5, items: [{key: a, path: a, user: 6}]}}
    - {name: s, secret: {secretName: s, defaultUser: 5}}
    - {name: d, downwardAPI: {defaultUser: 5, items: [{path: name, user: 6, fieldRef: {fieldPath: metadata.name}}]}}
    - {name: p, projected: {defaultUser: 5, sources: [{serviceAccountToken: {path: token, user: 6}}, {clusterTrustBundle: {name: none, optional: true, path: b, user: 6}}]}}
    containers:
    - command: [probe, serve, report mounts files, idle]
      volumeMounts: [{name: e, mountPath: /v/e, bindMountOptions: [noexec]}, {name: c, mountPath: /v/c}, {name: s, mountPath: /v/s}, {name: d, mountPath: /v/d}, {name: p, mountPath: /v/p}]
      startupProbe: {exec: {command: [probe, await main:serving]}}
      readinessProbe: {httpGet: {port: 8080, protocol: HTTP2}}
      livenessProbe: {grpc: {port: 8080, mode: TLS}}
  steps: [{until: up}, {sleep: 3}]
