# Requests whose results depend on the version. `make compare` sends them to each release's kube-apiserver too.
# In the given version, "CODE WARNINGS BODY" of the last response matches the regular expression; in later ones it does not.
# A request is "METHOD PATH [CONTENT-TYPE]". Every rule and plugin of the table has a case of its name.
- name: a quota # early, because admission reads it from a cache
  requests:
  - {send: POST /api/v1/namespaces, body: {metadata: {name: limited}}}
  - {send: POST /api/v1/namespaces/limited/resourcequotas, body: {metadata: {name: q}, spec: &hard {hard: {limits.memory: 1Gi}}}}
  - {send: PATCH /api/v1/namespaces/limited/resourcequotas/q/status, body: {status: {<<: *hard, used: {limits.memory: "0"}}}}
- name: unknown field, strict
  version: "1.36"
  want: '^400 .*unknown field ..spec.volumes\[0].emptyDir.mode'
  requests:
  - send: POST /api/v1/namespaces/default/pods?fieldValidation=Strict&dryRun=All
    body: &mode {apiVersion: v1, kind: Pod, metadata: {name: mode}, spec: {containers: &containers [{name: c, image: i}], volumes: [{name: v, emptyDir: {mode: 448}}]}}
- name: unknown field in YAML
  version: "1.36"
  want: ^201 .*unknown field
  requests: [{send: "POST /api/v1/namespaces/default/pods?dryRun=All application/yaml", body: *mode}]
- name: unknown field, applied
  version: "1.36"
  want: '^500 .*mode: field not declared'
  requests: [{send: "PATCH /api/v1/namespaces/default/pods/mode?fieldManager=a&dryRun=All application/apply-patch+yaml", body: *mode}]
- name: unknown field in a merge patch
  version: "1.34"
  want: ^422 .*unknown field
  requests:
  - {send: POST /apis/storage.k8s.io/v1/csidrivers, body: {metadata: {name: patched}, spec: {tokenRequests: [audience: a]}}}
  - {send: "PATCH /apis/storage.k8s.io/v1/csidrivers/patched?fieldValidation=Strict", body: &secrets {spec: {serviceAccountTokenInSecrets: true}}}
- name: unknown field in a JSON patch
  version: "1.34"
  want: ^200 .*unknown field
  requests:
  - send: PATCH /apis/storage.k8s.io/v1/csidrivers/patched application/json-patch+json
    body: [{op: add, path: /spec/serviceAccountTokenInSecrets, value: true}]
- name: unknown field in a strategic patch
  version: "1.34"
  want: ^422 .*unknown field
  requests:
  - {send: PATCH /apis/storage.k8s.io/v1/csidrivers/patched application/strategic-merge-patch+json, body: *secrets}
  - {send: "PATCH /apis/storage.k8s.io/v1/csidrivers/patched?fieldValidation=Strict application/strategic-merge-patch+json", body: *secrets}
- name: gated field
  version: "1.35"
  want: '"m":{"value":"1"}'
  requests:
  - send: POST /apis/resource.k8s.io/v1/resourceslices?dryRun=All
    body:
      metadata: {name: shared}
      spec:
        driver: a.b
        nodeName: m
        pool: {name: p, resourceSliceCount: 1}
        devices: [{name: d, allowMultipleAllocations: true, capacity: {m: {value: "1", requestPolicy: {default: "1"}}}}]
- name: capacity values are rounded up
  version: "1.37"
  want: '^422 .*Duplicate value: ..1."'
  requests:
  - send: POST /apis/resource.k8s.io/v1/resourceslices?dryRun=All
    body:
      metadata: {name: fractions}
      spec:
        driver: a.b
        nodeName: m
        pool: {name: p, resourceSliceCount: 1}
        devices: [{name: d, allowMultipleAllocations: true, capacity: {m: {value: "4", requestPolicy: {default: 100m, validValues: [100m, 200m]}}}}]
- name: capacity steps are rounded up
  version: "1.37"
  want: ^201
  requests:
  - send: POST /apis/resource.k8s.io/v1/resourceslices?dryRun=All
    body:
      metadata: {name: fractions}
      spec:
        driver: a.b
        nodeName: m
        pool: {name: p, resourceSliceCount: 1}
        devices: [{name: d, allowMultipleAllocations: true, capacity: {m: {value: "4", requestPolicy: {default: 1200m, validRange: {min: "1", step: 500m}}}}}]
- name: unknown fields in a map
  version: "1.35"
  want: ^400 .*attributes.a.bools
  requests:
  - send: POST /apis/resource.k8s.io/v1/resourceslices?fieldValidation=Strict
    body: {spec: {devices: [attributes: {a: {bools: [true], ints: [1], strings: [a], versions: [1.0.0]}}]}}
- name: unknown field of a subresource
  version: "1.36"
  want: ^400 .*attestations
  requests: [{send: "POST /api/v1/namespaces/default/serviceaccounts/absent/token?fieldValidation=Strict", body: {spec: {attestations: {}}}}]
- name: gated default
  version: "1.36"
  want: '"rollingUpdate":{"partition":0}'
  requests:
  - send: POST /apis/apps/v1/namespaces/default/statefulsets?dryRun=All
    body: {metadata: {name: s}, spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: *containers}}}}
- name: hidden resource
  version: "1.35"
  want: ^404
  requests: [send: GET /apis/admissionregistration.k8s.io/v1/mutatingadmissionpolicies]
- name: hidden group
  version: "1.36"
  want: ^404
  requests: [send: GET /apis/storagemigration.k8s.io/v1/storageversionmigrations]
- name: default role
  version: "1.35"
  want: '"allowed":false'
  requests:
  - send: POST /apis/authorization.k8s.io/v1/subjectaccessreviews
    body: {spec: {user: "system:kube-scheduler", resourceAttributes: {verb: create, group: resource.k8s.io, resource: resourceclaims}}}
- name: CEL libraries # process-wide, so test/e2e has its test
  requests:
  - send: POST /apis/resource.k8s.io/v1/deviceclasses?dryRun=All
    body: {metadata: {name: cel}, spec: {selectors: [cel: {expression: "[2, 1].sort() == [1, 2]"}]}}
  - send: POST /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies?dryRun=All
    body:
      metadata: {name: cel}
      spec:
        matchConstraints: {resourceRules: [{apiGroups: [x], apiVersions: [v1], resources: [w], operations: [CREATE]}]}
        validations: [expression: "[2, 1].sort() == [1, 2]"]
- name: Pod Security Standards
  version: "1.34"
  want: ^403 .*procMount
  requests:
  - {send: POST /api/v1/namespaces, body: {metadata: {name: standards, labels: {pod-security.kubernetes.io/enforce: baseline}}}}
  - send: POST /api/v1/namespaces/standards/pods?dryRun=All
    body: {metadata: {name: p}, spec: {hostUsers: false, containers: [{name: c, image: i, securityContext: {procMount: Unmasked}}]}}

- name: allocation-tolerations-validated
  version: "1.36"
  want: ^200
  requests:
  - send: POST /api/v1/nodes # early, because the official server's admission reads a cache
    body: {metadata: {name: zoned, labels: {topology.kubernetes.io/zone: z}}, status: {capacity: {cpu: "4", memory: 4Gi}}}
  - send: POST /apis/rbac.authorization.k8s.io/v1/namespaces/default/roles
    body: {metadata: {name: driver}, rules: [{verbs: [patch], apiGroups: [resource.k8s.io], resources: [resourceclaims/status]}]}
  - send: POST /apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings
    body: {metadata: {name: driver}, roleRef: {kind: Role, name: driver}, subjects: [{kind: User, name: driver}]}
  - send: POST /apis/resource.k8s.io/v1/namespaces/default/resourceclaims
    body: {metadata: {name: claim}, spec: {devices: {requests: [{name: r, exactly: {deviceClassName: c}}]}}}
  - send: PATCH /apis/resource.k8s.io/v1/namespaces/default/resourceclaims/claim/status?dryRun=All
    body: {status: {allocation: {devices: {results: [{request: r, driver: a.b, pool: p, device: d, tolerations: [{key: "!"}]}]}}}}
- name: autoscaler-generation
  version: "1.36"
  want: '"resourceVersion":"\d+","creationTimestamp"'
  requests:
  - send: POST /apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers
    body:
      metadata: {name: scaler}
      spec:
        maxReplicas: 3
        scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: d}
        metrics: [{type: External, external: {metric: {name: m}, target: {type: Value, value: "1"}}}]
- name: autoscaler-scales-to-zero
  version: "1.36"
  want: ^422
  requests: [{send: PATCH /apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers/scaler, body: {spec: {minReplicas: 0}}}]
- name: cidr-host-bits-rejected
  version: "1.35"
  want: ^201
  requests:
  - send: POST /api/v1/namespaces/default/services?dryRun=All
    body: {metadata: {name: s}, spec: {type: LoadBalancer, ports: [port: 80], loadBalancerSourceRanges: [192.0.2.1/24]}}
  - send: POST /apis/networking.k8s.io/v1/namespaces/default/networkpolicies?dryRun=All
    body: {metadata: {name: p}, spec: {ingress: [from: [ipBlock: {cidr: 192.0.2.1/24, except: [192.0.2.1/28]}]]}}
- name: ambiguous addresses
  requests:
  - {send: "POST /api/v1/namespaces/default/pods?dryRun=All", body: {metadata: {name: p}, spec: {containers: *containers, hostAliases: [ip: 192.0.2.010]}}}
- name: claim-unused-condition # the rule is for built-in components only
  requests:
  - {send: POST /api/v1/namespaces/default/persistentvolumeclaims, body: {metadata: {name: unused}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}}
  - {send: PATCH /api/v1/namespaces/default/persistentvolumeclaims/unused/status, body: {status: {conditions: [{type: Unused, status: "True"}]}}}
- name: container-restart-rules
  version: "1.34"
  want: '"name":"side".*"restartPolicy":"Always".*"name":"c","image":"i","resources":{},"term'
  requests:
  - send: POST /api/v1/namespaces/default/pods?dryRun=All
    body:
      metadata: {name: p}
      spec:
        initContainers: [{name: side, image: i, restartPolicy: Always}]
        containers: [{name: c, image: i, restartPolicy: Never, restartPolicyRules: [&restart {action: Restart, exitCodes: {operator: In, values: [1]}}]}]
- name: csidriver-scheduling-required
  version: "1.36"
  want: '^201 .*"seLinuxMount":false}'
  requests: [{send: "POST /apis/storage.k8s.io/v1/csidrivers?dryRun=All", body: {metadata: {name: d}}}]
- name: csinode-allocatable-mutable
  version: "1.34"
  want: ^422
  requests:
  - {send: POST /apis/storage.k8s.io/v1/csinodes, body: {metadata: {name: counted}, spec: {drivers: [{name: a.b, nodeID: x}]}}}
  - {send: PATCH /apis/storage.k8s.io/v1/csinodes/counted, body: {spec: {drivers: [{name: a.b, nodeID: x, allocatable: {count: 1}}]}}}
- name: device-effect-none
  version: "1.34"
  want: ^422
  requests:
  - send: POST /apis/resource.k8s.io/v1/namespaces/default/resourceclaims?dryRun=All
    body: {metadata: {name: c}, spec: {devices: {requests: [{name: r, exactly: {deviceClassName: c, tolerations: [{key: k, effect: None}]}}]}}}
- name: distinct-attribute-always-validated
  version: "1.36"
  want: ^201
  requests:
  - {send: "POST /apis/resource.k8s.io/v1/namespaces/default/resourceclaims?dryRun=All", body: {metadata: {name: c}, spec: {devices: {constraints: [distinctAttribute: "!"]}}}}
  - send: POST /apis/resource.k8s.io/v1/namespaces/default/resourceclaims?dryRun=All
    body: {metadata: {name: c}, spec: {devices: {constraints: [{matchAttribute: a.b/c, distinctAttribute: "!"}]}}}
- name: endpoints-outlive-service
  version: "1.36"
  want: ^404
  requests:
  - {send: POST /api/v1/namespaces/default/services, body: {metadata: {name: brief}, spec: {ports: [port: 80]}}}
  - {send: POST /api/v1/namespaces/default/endpoints, body: {metadata: {name: brief}}}
  - send: DELETE /api/v1/namespaces/default/services/brief?dryRun=All
  - send: GET /api/v1/namespaces/default/endpoints/brief
  - send: DELETE /api/v1/namespaces/default/services/brief
  - send: GET /api/v1/namespaces/default/endpoints/brief
- name: external-ips-deprecated
  version: "1.35"
  want: ^201 \[]
  requests: [{send: "POST /api/v1/namespaces/default/services?dryRun=All", body: {metadata: {name: s}, spec: {ports: [port: 80], externalIPs: [192.0.2.1]}}}]
- name: generate-name-ignored
  version: "1.34"
  want: ^422
  requests: [{send: "POST /apis/resource.k8s.io/v1/deviceclasses?dryRun=All", body: {metadata: {name: c, generateName: A}}}]
- name: image-volumes
  version: "1.34"
  want: '^201 .*"spec":{"containers"'
  requests:
  - send: POST /api/v1/namespaces/default/pods?dryRun=All
    body: {metadata: {name: p}, spec: {volumes: [{name: v, image: {reference: i}}], containers: &mounting [{name: c, image: i, volumeMounts: [{name: v, mountPath: /v}]}]}}
- name: init-resize-restart-rejected
  version: "1.35"
  want: ^201
  requests:
  - send: POST /api/v1/namespaces/default/pods?dryRun=All
    body: {metadata: {name: p}, spec: {containers: *containers, initContainers: [{name: i, image: i, resizePolicy: [{resourceName: cpu, restartPolicy: RestartContainer}]}]}}
- name: job-resources-mutable
  version: "1.35"
  want: ^422
  requests:
  - {send: POST /apis/batch/v1/namespaces/default/jobs, body: {metadata: {name: held}, spec: {suspend: true, template: {spec: {restartPolicy: Never, containers: *containers}}}}}
  - {send: PATCH /apis/batch/v1/namespaces/default/jobs/held, body: {spec: {template: {spec: {nodeSelector: {a: b}}}}}}
  - {send: PATCH /apis/batch/v1/namespaces/default/jobs/held, body: {spec: {template: {spec: {containers: &small [{name: c, image: i, resources: {requests: {cpu: "1"}}}]}}}}}
- name: job-scheduling-mutable-after-start
  version: "1.35"
  want: ^422
  requests:
  - {send: PATCH /apis/batch/v1/namespaces/default/jobs/held/status, body: {status: {startTime: "2026-01-01T00:00:00Z", conditions: [{type: Suspended, status: "True"}]}}}
  - {send: PATCH /apis/batch/v1/namespaces/default/jobs/held, body: {spec: {template: {spec: {nodeSelector: {a: c}}}}}}
- name: job-updates-validated-less
  version: "1.36"
  want: ^422
  requests: [{send: PATCH /apis/batch/v1/namespaces/default/jobs/held, body: {spec: {template: {metadata: {labels: {job-name: null}}}}}}]
- name: networkpolicy-updates-validated-less
  version: "1.35"
  want: ^422
  requests:
  - {send: POST /apis/networking.k8s.io/v1/namespaces/default/networkpolicies, body: {metadata: {name: renamed}}}
  - {send: PATCH /apis/networking.k8s.io/v1/namespaces/default/networkpolicies/renamed, body: {metadata: {generateName: A}}}
- name: nodes-declare-features
  version: "1.35"
  want: '"declaredFeatures":\["Later"]'
  requests:
  - {send: POST /api/v1/nodes, body: {metadata: {name: declaring}, status: {declaredFeatures: [First]}}}
  - send: PATCH /api/v1/nodes/declaring/status application/json-patch+json
    body: [{op: test, path: /status/declaredFeatures, value: null}, {op: add, path: /status/declaredFeatures, value: [Later]}]
- name: pod-limits-from-containers
  version: "1.36"
  want: Burstable
  requests:
  - send: POST /api/v1/namespaces/default/pods?dryRun=All
    body: {metadata: {name: p}, spec: {resources: {limits: {cpu: "2"}}, containers: &limited [{name: c, image: i, resources: {limits: {cpu: "1", memory: 1Gi}}}]}}
  - send: POST /api/v1/namespaces/default/pods?dryRun=All
    body: {metadata: {name: p}, spec: {resources: {requests: {cpu: "1"}}, containers: *limited}}
- name: prefer-close-deprecated
  version: "1.34"
  want: ^201 \[]
  requests: [{send: "POST /api/v1/namespaces/default/services?dryRun=All", body: {metadata: {name: s}, spec: {ports: [port: 80], trafficDistribution: PreferClose}}}]
- name: quota-requests-above-limits-warned
  version: "1.34"
  want: ^201 \[]
  requests: [{send: "POST /api/v1/namespaces/default/resourcequotas?dryRun=All", body: {metadata: {name: q}, spec: {hard: {requests.cpu: "2", limits.cpu: "1"}}}}]
- name: resize-init-containers
  version: "1.35"
  want: ^422
  requests:
  - {send: POST /api/v1/namespaces/default/pods, body: {metadata: {name: init}, spec: {initContainers: *small, containers: [{name: d, image: i}]}}}
  - {send: PATCH /api/v1/namespaces/default/pods/init/resize, body: {spec: {initContainers: &large [{name: c, image: i, resources: {requests: {cpu: "8"}}}]}}}
- name: resize-pod-resources
  version: "1.35"
  want: ^422
  requests:
  - {send: POST /api/v1/namespaces/default/pods, body: {metadata: {name: whole}, spec: {resources: {requests: {cpu: "1"}}, containers: *containers}}}
  - {send: PATCH /api/v1/namespaces/default/pods/whole/resize, body: &whole {spec: {resources: {requests: {cpu: "2"}}}}}
- name: resize-with-claims
  version: "1.36"
  want: ^422
  requests:
  - send: POST /api/v1/namespaces/default/pods
    body: {metadata: {name: claims}, spec: {resourceClaims: [{name: r, resourceClaimName: r}], containers: [{name: c, image: i, resources: {requests: {cpu: "1"}, claims: [name: r]}}]}}
  - {send: PATCH /api/v1/namespaces/default/pods/claims/resize application/strategic-merge-patch+json, body: {spec: {containers: *large}}}
- name: omitted claim statuses
  requests:
  - {send: PATCH /api/v1/namespaces/default/pods/claims/status, body: {status: {resourceClaimStatuses: [name: r]}}}
  - {send: PATCH /api/v1/namespaces/default/pods/claims/status, body: {status: {resourceClaimStatuses: null}}}
- name: restart-all-containers
  version: "1.35"
  want: ^422
  requests:
  - send: POST /api/v1/namespaces/default/pods?dryRun=All
    body: {metadata: {name: p}, spec: {containers: *containers, initContainers: [{name: side, image: i, restartPolicy: Always, restartPolicyRules: [*restart]}]}}
  - send: POST /api/v1/namespaces/default/pods?dryRun=All
    body: {metadata: {name: p}, spec: {containers: [{name: c, image: i, restartPolicy: Never, restartPolicyRules: [{action: RestartAllContainers, exitCodes: {operator: In}}]}]}}
- name: scale-metadata-ignored
  version: "1.36"
  want: ^422
  requests:
  - {send: POST /api/v1/namespaces/default/replicationcontrollers, body: {metadata: {name: scaled}, spec: {template: {metadata: {labels: {a: b}}, spec: {containers: *containers}}}}}
  - {send: PUT /api/v1/namespaces/default/replicationcontrollers/scaled/scale, body: {metadata: {name: scaled, labels: {"!": a}}}}
- name: selectors-see-sharing
  version: "1.35"
  want: ^422
  requests:
  - {send: "POST /apis/resource.k8s.io/v1/deviceclasses?dryRun=All", body: {metadata: {name: c}, spec: {selectors: [cel: {expression: device.allowMultipleAllocations}]}}}
- name: selinux-mount-option
  version: "1.36"
  want: ^422
  requests:
  - {send: "POST /api/v1/namespaces/default/pods?dryRun=All", body: {metadata: {name: p}, spec: {containers: *containers, securityContext: {seLinuxChangePolicy: MountOption}}}}
- name: service-name-starts-with-digit
  version: "1.35"
  want: ^422
  requests:
  - {send: "POST /apis/networking.k8s.io/v1/namespaces/default/ingresses?dryRun=All", body: {metadata: {name: i}, spec: {defaultBackend: {service: {name: 1a, port: {number: 80}}}}}}
  - {send: "POST /api/v1/namespaces/default/services?dryRun=All", body: {metadata: {name: 1a}, spec: {ports: [port: 80]}}}
- name: servicecidr-status-protected
  version: "1.35"
  want: '"reason":"Given"'
  requests:
  - send: POST /apis/networking.k8s.io/v1/servicecidrs?dryRun=All
    body: {metadata: {name: c}, spec: {cidrs: [10.98.0.0/24]}, status: {conditions: [{type: Ready, status: "True", reason: Given}]}}
- name: slices-selected-by-pool
  version: "1.36"
  want: ^400
  requests: [send: "GET /apis/resource.k8s.io/v1/resourceslices?fieldSelector=spec.pool.name=absent"]
- name: static-suffix-reserved
  version: "1.36"
  want: ^201
  requests: [{send: "POST /apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations?dryRun=All", body: {metadata: {name: a.static.k8s.io}}}]
- name: status-uid-32-bits
  version: "1.36"
  want: ^422
  requests: [{send: PATCH /api/v1/namespaces/default/pods/whole/status, body: {status: {containerStatuses: [{name: c, user: {linux: {uid: 3000000000}}}]}}}]
- name: stop-signals
  version: "1.36"
  want: '^201 .*"image":"i","resources":{},"term'
  requests:
  - {send: "POST /api/v1/namespaces/default/pods?dryRun=All", body: {metadata: {name: p}, spec: {os: {name: linux}, containers: [{name: c, image: i, lifecycle: {stopSignal: SIGINT}}]}}}
- name: sys-admin-tolerated-in-updates
  version: "1.36"
  want: ^422
  requests:
  - send: POST /api/v1/namespaces/default/podtemplates
    body: {metadata: {name: admin}, template: {spec: {containers: [{name: c, image: i, securityContext: {capabilities: {add: [CAP_SYS_ADMIN]}}}]}}}
  - send: PATCH /api/v1/namespaces/default/podtemplates/admin application/strategic-merge-patch+json
    body: {template: {spec: {containers: [{name: c, securityContext: {allowPrivilegeEscalation: false}}]}}}
- name: template-image-reference-required
  version: "1.36"
  want: ^201
  requests:
  - {send: "POST /api/v1/namespaces/default/podtemplates?dryRun=All", body: {metadata: {name: t}, template: {spec: {volumes: [{name: v, image: {}}], containers: *mounting}}}}

- name: PodTopologyLabels
  version: "1.34"
  want: '^201 .*Z","managedFields"'
  requests: [{send: POST /api/v1/namespaces/default/pods, body: {metadata: {name: bound}, spec: {nodeName: zoned, containers: *small}}}]
- name: nomination-of-bound-pod-rejected
  version: "1.34"
  want: ^200
  requests: [{send: "PATCH /api/v1/namespaces/default/pods/bound/status?dryRun=All", body: {status: {nominatedNodeName: m}}}]
- name: PodResizeValidator
  version: "1.35"
  want: ^200
  requests: [{send: "PATCH /api/v1/namespaces/default/pods/bound/resize?dryRun=All", body: {spec: {containers: *large}}}]
- name: NodeDeclaredFeatureValidator
  version: "1.35"
  want: ^200
  requests: [{send: "PATCH /api/v1/namespaces/default/pods/bound/resize?dryRun=All", body: *whole}]
- name: ClaimStatus
  version: "1.35"
  want: ^200
  requests:
  - as: driver
    send: PATCH /apis/resource.k8s.io/v1/namespaces/default/resourceclaims/claim/status
    body: {status: {allocation: {}}}
- name: fields of pods
  version: "1.37"
  want: '^201 .*"emptyDir":{}.*"secret":{"secretName":"s","defaultMode":420}.*"scheme":"HTTP"}.*"grpc":{"port":1,"service":""}'
  requests:
  - send: POST /api/v1/namespaces/default/pods?dryRun=All
    body:
      metadata: {name: p}
      spec:
        volumes: [{name: e, emptyDir: {mode: 1023}}, {name: s, secret: {secretName: s, defaultUser: 7}}]
        containers: [{name: c, image: i, livenessProbe: {httpGet: {port: 1, protocol: HTTP2}}, readinessProbe: {grpc: {port: 1, mode: TLS}}}]
- name: protocol has no default
  version: "1.37"
  want: '^201 .*"scheme":"HTTP"}'
  requests:
  - send: POST /api/v1/namespaces/default/pods?dryRun=All
    body: {metadata: {name: p}, spec: {containers: [{name: c, image: i, livenessProbe: {httpGet: {port: 1}}}]}}
- name: stop-signal-needs-os
  version: "1.37"
  want: ^201
  requests:
  - {send: "POST /api/v1/namespaces/default/pods?dryRun=All", body: {metadata: {name: p}, spec: {containers: [{name: c, image: i, lifecycle: {stopSignal: SIGINT}}]}}}
- name: init-limits-within-pod-limits
  version: "1.37"
  want: ^201
  requests:
  - send: POST /api/v1/namespaces/default/pods?dryRun=All
    body:
      metadata: {name: p}
      spec: {resources: {limits: {cpu: "1"}}, containers: *containers, initContainers: [{name: i, image: i, resources: {requests: {cpu: "1"}, limits: {cpu: "2"}}}]}
- name: resize-memory-volumes
  version: "1.37"
  want: '^200 .*"sizeLimit":"1Mi"'
  requests:
  - send: POST /api/v1/namespaces/default/pods
    body: {metadata: {name: tmpfs}, spec: {containers: *small, volumes: [{name: v, emptyDir: {medium: Memory, sizeLimit: 1Mi}}]}}
  - {send: PATCH /api/v1/namespaces/default/pods/tmpfs/resize, body: {spec: {volumes: [{name: v, emptyDir: {medium: Memory, sizeLimit: 2Mi}}]}}}
- name: resize-needs-no-reported-resources
  version: "1.37"
  want: ^422 .*without support for resize
  requests:
  - {send: PATCH /api/v1/namespaces/default/pods/tmpfs/status, body: {status: {containerStatuses: [{name: c, state: {running: {}}}]}}}
  - {send: PATCH /api/v1/namespaces/default/pods/tmpfs/resize, body: {spec: {containers: *large}}}
- name: statefulset-recreate
  version: "1.37"
  want: ^422
  requests:
  - send: POST /apis/apps/v1/namespaces/default/statefulsets?dryRun=All
    body:
      metadata: {name: s}
      spec: {updateStrategy: {type: Recreate}, selector: {matchLabels: {a: b}}, template: &labelled {metadata: {labels: {a: b}}, spec: {containers: *containers}}}
- name: workload-annotations-validated
  version: "1.37"
  want: ^201
  requests:
  - send: POST /apis/apps/v1/namespaces/default/deployments?dryRun=All
    body: {metadata: {name: d, annotations: {scheduling.k8s.io/workload-name: w}}, spec: {selector: {matchLabels: {a: b}}, template: *labelled}}
- name: device-names-and-numbers-bounded
  version: "1.37"
  want: ^201
  requests:
  - send: POST /apis/resource.k8s.io/v1/resourceclaims?dryRun=All
    body: {metadata: {name: c, namespace: default}, spec: {devices: {requests: [{name: r, exactly: {deviceClassName: c, capacity: {requests: {"-": "1"}}}}]}}}
  - send: POST /apis/resource.k8s.io/v1/resourceslices?dryRun=All
    body:
      metadata: {name: unbounded}
      spec:
        driver: a.b
        nodeName: m
        pool: &pool {name: p, resourceSliceCount: 1}
        devices: [{name: d, attributes: {a/b/c: {version: 1.2.1234567890123456789}}, consumesCounters: [{counterSet: s, counters: {a: {value: "-1"}, b: {}}}]}]
- name: device-capacity-revalidated
  version: "1.37"
  want: ^200
  requests:
  - send: POST /apis/resource.k8s.io/v1/resourceslices
    body:
      metadata: {name: unshared}
      spec: {driver: a.b, nodeName: m, pool: *pool, devices: [{name: d, allowMultipleAllocations: true, capacity: &policy {m: {value: "1", requestPolicy: {default: "1"}}}}]}
  - {send: PATCH /apis/resource.k8s.io/v1/resourceslices/unshared, body: {spec: {devices: [{name: d, capacity: *policy}]}}}
- name: empty-taint-selector-warned
  version: "1.37"
  want: ^201 \[]
  requests:
  - {send: "POST /apis/resource.k8s.io/v1/devicetaintrules?dryRun=All", body: {metadata: {name: r}, spec: {deviceSelector: {}, taint: {key: a, effect: None}}}}
- name: NodeAllocatableDevices
  version: "1.37"
  want: ^201
  requests:
  - send: POST /apis/resource.k8s.io/v1/resourceslices?dryRun=All
    body:
      metadata: {name: cpus}
      spec: {driver: a.b, nodeName: zoned, pool: *pool, devices: [{name: d, nodeAllocatableResources: {cpu: {mapping: {deviceMultiplier: "1"}}}}]}
- name: QuotaOfPodResources
  version: "1.37"
  want: ^201
  requests:
  - {send: "POST /api/v1/namespaces/limited/pods?dryRun=All", body: {metadata: {name: p}, spec: {resources: {requests: {cpu: "1"}}, containers: *containers}}}
- name: EmptyOverheadIgnored
  version: "1.37"
  want: ^403 .*Pod Overhead set without
  requests:
  - {send: "POST /api/v1/namespaces/default/pods?dryRun=All", body: {metadata: {name: p}, spec: {overhead: {}, containers: *containers}}}
- name: pod-certificate-mldsa
  version: "1.37"
  want: ^422 .*keyType
  requests:
  - send: POST /api/v1/namespaces/default/pods?dryRun=All
    body:
      metadata: {name: p}
      spec: {containers: *containers, volumes: [{name: v, projected: {sources: [podCertificate: {signerName: a.b/c, keyType: MLDSA65, keyPath: k}]}}]}
- name: pod-certificate-request-mldsa
  version: "1.37"
  want: ^422 .*stubPKCS10Request
  requests:
  - send: POST /apis/certificates.k8s.io/v1/namespaces/default/podcertificaterequests?dryRun=All
    body:
      metadata: {name: r}
      spec: &stub {signerName: a.b/c, podName: p, podUID: u, serviceAccountName: s, serviceAccountUID: u, nodeName: m, nodeUID: u,
        stubPKCS10Request: MIIO0zCCBUkCAQAwDDEKMAgGA1UEAxMBYTCCBTIwCwYJYIZIAWUDBAMRA4IFIQC93YVGID8xV6Tc+tQKr/lzu4D3nAbj/gKwfMRZaGPix434jkrrb6ORr4TgbN14zKwpWBCjo62ZlLkYGRirAlx9TeNkU9RqaeEOIEH/npTFs48rU4s6s2HIH86/J2WMghO/Lh9xuxHxHWsVxAG9Ac5Km88vAvndVdOhhdlpXUmAxhfjl7GWSps+1t+Z1obRmj2x5BvNFDBONzxnV3XlTh8bJTaiNTXzDo8fURrksuFkYTRynEgZfVHJbrSVL1oRurRfiMaipeU500v4QK9xM6KDR+IV6o4rWv3tpIZmevDK0RDmhRWsyH3OUmYfYnpjikw98dw/mPo+3syEQGMOev0LbwYdsGMHAbTuNJ+Velkgr811fiIPh+hF8pSc7SnUWvV9voJ6ClktL7bSjWv4BLmUTDtJu8g5y6dvumoq9nsrfSI3ihb9P0wXg1JIdoN7DpbrKT1Q/tuhKM148n7lQCC9A+Ikn1nHAGrGIkhKG8WhcvNSgXZqabh9d5F0hR76zXmXxyy7vjY5GQHtQabjRzwDj0g3k3yJguQbm6GuffLNKT+svL6tg0mBg+Cx1CZfJFBUQsORXwUrW5g6yCaPSAY4ALYSJiyKLaOfYNjvY0e3cJC2djbEU4/pUar2UfIuZ/KKZjwKKk0jKunllJSMAaxiRIQZ7CqCg9YXa8NQhbzKD9oAlkthT0VfbmIxV8ETLWv0ZTvxRzUt/BTI9mCi8Bi9bPcqu5EeaWrRGlNMOrIHUkNDZfAM1sClM+BrtoLg/aEBW/QvJ3YFTJbal0zxhZfFy9Kww3Q8RR+84sVLq8dz1jJ21BdbNxsg/VJx5BUjMMsHWiaPSazpO76uNRKX5+tn+Q7zQ0HScz3Ny4cGGk45tyTUO9fD5/7yKiTxZqjcLUjJd0Ja+zeO0v9JLaf3DMRTg9lw/xZrg4Chtz9ovmNBN9liVxsSPtNo1KqpYpIpA7k7xdn89EqhWLrKQi5gIYXYn7WXaTRooM3WWkPSqtO2DjilysErtTq+jnjVpOSOgCXqcyoVoEfuDlXG8qKNvPfrLBHnJBcy8W82/diMB5txYqv7tmMVqf6oPDUiE29die/Zcm9/s9f07+zvftr9gyg/gasfS3rHoLldpd28MQ2tC6hBQLZxe/h8nMysl07gOSZNNqvbGiIwWPxPFgc5KDqXXyrigTCb7RWqpg2pG6vGkXnoL4g7OYBQ4Aqk7mtF1ELy6sHb0CxzGEfacUuOTrkHLUwoLASRvCjAdAABy+WPeOOOYkX6wv/Chq4oQJzQ6gWw21/I+tGCyNmSOFoxUtIJw5TjDST/IVR4H1yKWLHDWPhrncgEnLhIEkwjA6VaHn3rdgHG11o7We1+dLQeD1PyoyJrq8xc70M+F9eFV4Ri4c8zipKRsBpneWVY8myxSpDh9sKdk74FzgS45Eawtfi8A2PoQK7L49OuDVPfl+z8IvkjR5SuJT2sNtnh97tpUq/6x+GBOFLppkwm4AMZBtVM6CU3Xf804D0S4gQI4n68x+XIIpMk91HzeDVmYVlHnspu4xBvC2G2zPNqj9o6MagDtv3Y59oPEVWDPWb12erubTZmT/AxpUaFbBvSeo9M5PIrKJyTpUSJDYeMbb6eTBfLwu1YtOPnKDrnXs62IjN3t6N3yiUq72+KMVgAqXva/9Nh+gR2dQuAQASAFa7CCXG4a84UmW/8NwRLlFxgTLxeLsSlwuH1C6k9XQ1mFCesammZWUBt5M8eMB5zTS2zupnBoAAwCwYJYIZIAWUDBAMRA4IJdQCC9fR1oT+ijzIUQWMQzmT7vA+mh5oIivt38l0oIGw8eBQmVSbRuxjdBbP2F48rowPsLCi6W9ebHTMPuJlPn0wj0xHlcf0MaOGCAHR4azaIEPMWWUIjnexdF98uhtQCJ8IOdiMWbEzdu4S5/A3Kzy0G9y1xJ4Q8VtF5nTXSlJpebV/o49fOr8cJqEAdSaSkwnHGorHNReJNHl47UBXJLbjA+Mu0OV5gJag8mjgFQCCpb9mDtisb/4ol2jcBqjXrv8psK1CwhKIxXVped+nMKxwEy+tuW1bLBhMY8xJbZaVS1yQw2qyDTUlp6adLWqHDmM3FubHkOhFbxKUqfB8Mj8CpJ8+q9Pd45dAyIJUq4TaohrC96QRMzXKQYY0iCAmt7xV+vxKwoT4eLORfzS5toJiEL//8kEqWlUXcwV1M524xN+Zc9rqwfGhfYC3Xs9t7PWTWwD/bj2YqWUATiiDKhuHM8bJ7QowiUKPiNAkAUYT2M+WFKHsOSUlDNiKI1+tjmF+kjRQuMp6U6Xdk5VjprhwpFsvb0j6h3RNgsqN/oi/pyEWpy0wEBAUk5bo2W5Fz16NWRsV4C1y/ybRbiRhFDj3CdDT5kUOUiGHuTfOj2x6fSLfYA0/ptR2AOj6jts052aUw8bGeHEtC2YV60Ov4aj9LTFmtnIL7fxfKTlKCpE103f3O2TuVmjZlvAwDW1GPOTdj+zVHH5JSsTwwmOgZ+nhDlYAIpompT6Zb4gT9QuF/gtpCjLOPbfARJP7OqDNQJgBFr+gbNIYibuZrqGhaxKOvjo8aeoq0XAEzB8Vbpxx4IsgWyFSWkkEGvSdGX7WaBgRrTjms9TlMpy5BjTM30hKbq6opSqAC5wY18P+BFBYIQ310PWcWPy9Sz/P1SY9z+kppVG3KgPZovmG6/g8aIWhcwXJe3OXD6e92/pwEGpPr6UxzhW0WdJOzRkZqdeRda2nExs/wK5FyxJjwZYUmc7HKZEljchsFqh96w0exiQeRJADnoBg2nb2S+8LGVYzqo9/vg6YWr6kFbaW5JrtUe2ZsSjmTxZ7SonHWDCYn46wILRvl2eEeQKUzqivcq5e3/1RLEuoY8bWLbXysht+PQ/b+JX1igdMj2QT5R8KyYQyk7/6/uOxSsR0w6jO99cl5T3s2aGjaLG+BwX5/38pI7/VW7JCzRal5BEepLzwyIvyglxTSJ7C3IX/u2vxMc22kcUW+LTxPZ5Ln81SRILH7Y1O6Die1lrbjQSxY6+9AIRUCBrwlj89HzSDwSJ6ObaeVGais8u92zUMbTFQ/zuNcG65zqFnM4bJoxJJGY8k+ipSC393mBOw27cVvXCJ6K5UC1ZXfz/kSHUsZuYmr03RZIDw81vdy17ZdI4Lnm4wm7JSDAfpAIdezTZ+JnftYUMN6f/2978xL620qfJaBxffPlH2Gn63v+/nqbrCZZ4tU2sKJOePEOf/4Y4v10rtLShtClN2/auJFopBunr4s30KOh4fW8b/yYmyvIpO+jc56asAqHmCnI+jeywJl3XMojNwZou40ELFpQyrinAYXL/n6IvzdumA9Ja9jBIqjY1OUJVfx4TWl1hAgQlAE8/tRVl2DA9SfX5rbVarYLMTffM3SB3SMrBCaeF6CHrWSX7tDjMOvUPbqSQBqDC9KlJeXgvwijl4OXso9JVT2IQFeXCCX7zrXr9n4otrmuPyvSot97ydiRroctuQu6Orasnn3Ur6Kei8ApkJ7IxfvSRai57NSa2dfLp4hpywmqMcH/ZIEje9aXsewvIvI03/nIGcjkmrrIw1D4tjMOm8qFuI7SfW4Z+kMtvS0uteSm9s4QnKBLzqhEgCpPEDY5108kquKgOD54TCrIkJkOFrqNTV6jd7EQoKt5Ze9rGcUdFBztUOSEowRS2o3QZrGPcM2vtb9Own+wBxOiYHnhF/bt/9+e8HIq5/3mqzUINLjwbnYNtt3fHbzYab9xC5G4sUcLmHKPJwzAENIxHpwDE7aZdmHC2MEnHFtSavvqkBbBQ916if5gQoqYWkcDPOJzFqsrqIsr3PxaGr+hCw7102tXjfB+zt8kgE4gJgGv3mDso9i/9XfwQXarchewLJMayw3kq/1GDRS86kRwSe8X92kaEXk/IGyjrI3v5KFaNh7uAGxBag168ZspONWtzJhp5qrxznGbVcFgPopSWEbFQrcJMZ7MVTBwd5BnGLS7adwEsPbFK6XheclmzRA9+iC+4iLJ+ejoLK9AaFolSUQkQ4BtL90fw3rOHCMW0P8k65SqubgWePmNHdrJ3ekznsnaEBgtLxYfvy9f9YwJc9pHp7lyui0E90LRN58TZuye1n7knDuKDi11kiVmBBmZbZqTm6/9bkrKI7O5mSprqUun/01+/qp6/JLriOejmPTQaZndCwvksiNP67j283Q13NrYOTLx3sUo5Sue9h+d5mnIYCt2vdrwYnoNVhykikt/orTP+PGBGQW+1sbGZ9EFyPNDxInLtftQpivIsN8f3vWYc+CnpOZ3hmMh/QAbq+IWk2tCK6tOeYNlg5JSJVT63met/iHUJRLcgwnNJj8ERTVk5MHvtbQMe/byUph5+ilTQmxBaOelHJSZqRcPSeEWdFbBTqxjBzdbzegqSZZzEmPz5H3IYvAh2ak6BvYA4vCL8hDNvORCe615GVVkacrHgwQsSX8uXxkWIEAJqv6CFumDb+uFOKEAJODwJczaqBqZOB5GhueVyXcHU5a3LPSpu64lWdhMAFSHQSjW3vVUkUDbC8LYz/87R/dHNRwvfAJ5eJK3DNxUZYUMBCQ2DmWyShqTh5Pk/ZWDyh5FFcBR0FJp2k+EV5I3oLPBOi1J9fBvsJX3fpBNNNKsXoOd/3nspBsvR3MqFyYZO0kUZJ1Gr4V35/b8S323/h3NzGK6568cpRyEiDhgHSSfxKdbkpo8jyZiDE43gd9Oytl719uLxNP2Vj9Oyf3i1k4Yc3QHgcanII6bjNGLVehw+KVhAJFMNQGRb9PW5qKhBLkqekxYrNpPTz357sRRawzKdgomdAC+AJQkoWtTXYCBmw/RhSoJmkIiicwtooDsfPGu0EhIQ9I552nxWi+VgzxffzIcaC+x1T9NnJ/U42wZMpruwIFEhcyQmKEh5HCx9fa5vb4GiIqM0tXXmhzg4qjqc7h5vQFCQofKUtOgI6hs77Y4OLw9RgsZmt3fYyRoa+zwc7P5PMAAAAAAAAAAAAAAAAAESIzQw==}
- name: csr-mldsa
  version: "1.37"
  want: ^422 .*ML-DSA keys cannot
  requests:
  - send: POST /apis/certificates.k8s.io/v1/certificatesigningrequests?dryRun=All
    body:
      metadata: {name: r}
      spec: {signerName: a.b/c, usages: [digital signature], request: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KTUlJTzB6Q0NCVWtDQVFBd0RERUtNQWdHQTFVRUF4TUJZVENDQlRJd0N3WUpZSVpJQVdVREJBTVJBNElGSVFDOQozWVZHSUQ4eFY2VGMrdFFLci9senU0RDNuQWJqL2dLd2ZNUlphR1BpeDQzNGprcnJiNk9ScjRUZ2JOMTR6S3dwCldCQ2pvNjJabExrWUdSaXJBbHg5VGVOa1U5UnFhZUVPSUVIL25wVEZzNDhyVTRzNnMySElIODYvSjJXTWdoTy8KTGg5eHV4SHhIV3NWeEFHOUFjNUttODh2QXZuZFZkT2hoZGxwWFVtQXhoZmpsN0dXU3BzKzF0K1oxb2JSbWoyeAo1QnZORkRCT056eG5WM1hsVGg4YkpUYWlOVFh6RG84ZlVScmtzdUZrWVRSeW5FZ1pmVkhKYnJTVkwxb1J1clJmCmlNYWlwZVU1MDB2NFFLOXhNNktEUitJVjZvNHJXdjN0cElabWV2REswUkRtaFJXc3lIM09VbVlmWW5wamlrdzkKOGR3L21Qbyszc3lFUUdNT2V2MExid1lkc0dNSEFiVHVOSitWZWxrZ3I4MTFmaUlQaCtoRjhwU2M3U25VV3ZWOQp2b0o2Q2xrdEw3YlNqV3Y0QkxtVVREdEp1OGc1eTZkdnVtb3E5bnNyZlNJM2loYjlQMHdYZzFKSWRvTjdEcGJyCktUMVEvdHVoS00xNDhuN2xRQ0M5QStJa24xbkhBR3JHSWtoS0c4V2hjdk5TZ1hacWFiaDlkNUYwaFI3NnpYbVgKeHl5N3ZqWTVHUUh0UWFialJ6d0RqMGczazN5Smd1UWJtNkd1ZmZMTktUK3N2TDZ0ZzBtQmcrQ3gxQ1pmSkZCVQpRc09SWHdVclc1ZzZ5Q2FQU0FZNEFMWVNKaXlLTGFPZllOanZZMGUzY0pDMmRqYkVVNC9wVWFyMlVmSXVaL0tLClpqd0tLazBqS3VubGxKU01BYXhpUklRWjdDcUNnOVlYYThOUWhiektEOW9BbGt0aFQwVmZibUl4VjhFVExXdjAKWlR2eFJ6VXQvQlRJOW1DaThCaTliUGNxdTVFZWFXclJHbE5NT3JJSFVrTkRaZkFNMXNDbE0rQnJ0b0xnL2FFQgpXL1F2SjNZRlRKYmFsMHp4aFpmRnk5S3d3M1E4UlIrODRzVkxxOGR6MWpKMjFCZGJOeHNnL1ZKeDVCVWpNTXNICldpYVBTYXpwTzc2dU5SS1g1K3RuK1E3elEwSFNjejNOeTRjR0drNDV0eVRVTzlmRDUvN3lLaVR4WnFqY0xVakoKZDBKYSt6ZU8wdjlKTGFmM0RNUlRnOWx3L3hacmc0Q2h0ejlvdm1OQk45bGlWeHNTUHRObzFLcXBZcElwQTdrNwp4ZG44OUVxaFdMcktRaTVnSVlYWW43V1hhVFJvb00zV1drUFNxdE8yRGppbHlzRXJ0VHEram5qVnBPU09nQ1hxCmN5b1ZvRWZ1RGxYRzhxS052UGZyTEJIbkpCY3k4VzgyL2RpTUI1dHhZcXY3dG1NVnFmNm9QRFVpRTI5ZGllL1oKY205L3M5ZjA3K3p2ZnRyOWd5Zy9nYXNmUzNySG9MbGRwZDI4TVEydEM2aEJRTFp4ZS9oOG5NeXNsMDdnT1NaTgpOcXZiR2lJd1dQeFBGZ2M1S0RxWFh5cmlnVENiN1JXcXBnMnBHNnZHa1hub0w0ZzdPWUJRNEFxazdtdEYxRUx5CjZzSGIwQ3h6R0VmYWNVdU9UcmtITFV3b0xBU1J2Q2pBZEFBQnkrV1BlT09PWWtYNnd2L0NocTRvUUp6UTZnV3cKMjEvSSt0R0N5Tm1TT0ZveFV0SUp3NVRqRFNUL0lWUjRIMXlLV0xIRFdQaHJuY2dFbkxoSUVrd2pBNlZhSG4zcgpkZ0hHMTFvN1dlMStkTFFlRDFQeW95SnJxOHhjNzBNK0Y5ZUZWNFJpNGM4emlwS1JzQnBuZVdWWThteXhTcERoCjlzS2RrNzRGemdTNDVFYXd0Zmk4QTJQb1FLN0w0OU91RFZQZmwrejhJdmtqUjVTdUpUMnNOdG5oOTd0cFVxLzYKeCtHQk9GTHBwa3dtNEFNWkJ0Vk02Q1UzWGY4MDREMFM0Z1FJNG42OHgrWElJcE1rOTFIemVEVm1ZVmxIbnNwdQo0eEJ2QzJHMnpQTnFqOW82TWFnRHR2M1k1OW9QRVZXRFBXYjEyZXJ1YlRabVQvQXhwVWFGYkJ2U2VvOU01UElyCktKeVRwVVNKRFllTWJiNmVUQmZMd3UxWXRPUG5LRHJuWHM2MklqTjN0Nk4zeWlVcTcyK0tNVmdBcVh2YS85TmgKK2dSMmRRdUFRQVNBRmE3Q0NYRzRhODRVbVcvOE53UkxsRnhnVEx4ZUxzU2x3dUgxQzZrOVhRMW1GQ2VzYW1tWgpXVUJ0NU04ZU1CNXpUUzJ6dXBuQm9BQXdDd1lKWUlaSUFXVURCQU1SQTRJSmRRQ0M5ZlIxb1QraWp6SVVRV01RCnptVDd2QSttaDVvSWl2dDM4bDBvSUd3OGVCUW1WU2JSdXhqZEJiUDJGNDhyb3dQc0xDaTZXOWViSFRNUHVKbFAKbjB3ajB4SGxjZjBNYU9HQ0FIUjRhemFJRVBNV1dVSWpuZXhkRjk4dWh0UUNKOElPZGlNV2JFemR1NFM1L0EzSwp6eTBHOXkxeEo0UThWdEY1blRYU2xKcGViVi9vNDlmT3I4Y0pxRUFkU2FTa3duSEdvckhOUmVKTkhsNDdVQlhKCkxiakErTXUwT1Y1Z0phZzhtamdGUUNDcGI5bUR0aXNiLzRvbDJqY0Jxalhydjhwc0sxQ3doS0l4WFZwZWQrbk0KS3h3RXkrdHVXMWJMQmhNWTh4SmJaYVZTMXlRdzJxeURUVWxwNmFkTFdxSERtTTNGdWJIa09oRmJ4S1VxZkI4TQpqOENwSjgrcTlQZDQ1ZEF5SUpVcTRUYW9ockM5NlFSTXpYS1FZWTBpQ0FtdDd4Vit2eEt3b1Q0ZUxPUmZ6UzV0Cm9KaUVMLy84a0VxV2xVWGN3VjFNNTI0eE4rWmM5cnF3ZkdoZllDM1hzOXQ3UFdUV3dEL2JqMllxV1VBVGlpREsKaHVITThiSjdRb3dpVUtQaU5Ba0FVWVQyTStXRktIc09TVWxETmlLSTErdGptRitralJRdU1wNlU2WGRrNVZqcApyaHdwRnN2YjBqNmgzUk5nc3FOL29pL3B5RVdweTB3RUJBVWs1Ym8yVzVGejE2TldSc1Y0QzF5L3liUmJpUmhGCkRqM0NkRFQ1a1VPVWlHSHVUZk9qMng2ZlNMZllBMC9wdFIyQU9qNmp0czA1MmFVdzhiR2VIRXRDMllWNjBPdjQKYWo5TFRGbXRuSUw3ZnhmS1RsS0NwRTEwM2YzTzJUdVZtalpsdkF3RFcxR1BPVGRqK3pWSEg1SlNzVHd3bU9nWgorbmhEbFlBSXBvbXBUNlpiNGdUOVF1Ri9ndHBDakxPUGJmQVJKUDdPcUROUUpnQkZyK2diTklZaWJ1WnJxR2hhCnhLT3ZqbzhhZW9xMFhBRXpCOFZicHh4NElzZ1d5RlNXa2tFR3ZTZEdYN1dhQmdSclRqbXM5VGxNcHk1QmpUTTMKMGhLYnE2b3BTcUFDNXdZMThQK0JGQllJUTMxMFBXY1dQeTlTei9QMVNZOXora3BwVkczS2dQWm92bUc2L2c4YQpJV2hjd1hKZTNPWEQ2ZTkyL3B3RUdwUHI2VXh6aFcwV2RKT3pSa1pxZGVSZGEybkV4cy93SzVGeXhKandaWVVtCmM3SEtaRWxqY2hzRnFoOTZ3MGV4aVFlUkpBRG5vQmcybmIyUys4TEdWWXpxbzkvdmc2WVdyNmtGYmFXNUpydFUKZTJac1NqbVR4WjdTb25IV0RDWW40NndJTFJ2bDJlRWVRS1V6cWl2Y3E1ZTMvMVJMRXVvWThiV0xiWHlzaHQrUApRL2IrSlgxaWdkTWoyUVQ1UjhLeVlReWs3LzYvdU94U3NSMHc2ak85OWNsNVQzczJhR2phTEcrQndYNS8zOHBJCjcvVlc3SkN6UmFsNUJFZXBMend5SXZ5Z2x4VFNKN0MzSVgvdTJ2eE1jMjJrY1VXK0xUeFBaNUxuODFTUklMSDcKWTFPNkRpZTFscmJqUVN4WTYrOUFJUlVDQnJ3bGo4OUh6U0R3U0o2T2JhZVZHYWlzOHU5MnpVTWJURlEvenVOYwpHNjV6cUZuTTRiSm94SkpHWThrK2lwU0MzOTNtQk93MjdjVnZYQ0o2SzVVQzFaWGZ6L2tTSFVzWnVZbXIwM1JaCklEdzgxdmR5MTdaZEk0TG5tNHdtN0pTREFmcEFJZGV6VForSm5mdFlVTU42Zi8yOTc4eEw2MjBxZkphQnhmZlAKbEgyR242M3YrL25xYnJDWlo0dFUyc0tKT2VQRU9mLzRZNHYxMHJ0TFNodENsTjIvYXVKRm9wQnVucjRzMzBLTwpoNGZXOGIveVlteXZJcE8ramM1NmFzQXFIbUNuSStqZXl3SmwzWE1vak53Wm91NDBFTEZwUXlyaW5BWVhML242Ckl2emR1bUE5SmE5akJJcWpZMU9VSlZmeDRUV2wxaEFnUWxBRTgvdFJWbDJEQTlTZlg1cmJWYXJZTE1UZmZNM1MKQjNTTXJCQ2FlRjZDSHJXU1g3dERqTU92VVBicVNRQnFEQzlLbEplWGd2d2lqbDRPWHNvOUpWVDJJUUZlWENDWAo3enJYcjluNG90cm11UHl2U290OTd5ZGlScm9jdHVRdTZPcmFzbm4zVXI2S2VpOEFwa0o3SXhmdlNSYWk1N05TCmEyZGZMcDRocHl3bXFNY0gvWklFamU5YVhzZXd2SXZJMDMvbklHY2prbXJySXcxRDR0ak1PbThxRnVJN1NmVzQKWitrTXR2UzB1dGVTbTlzNFFuS0JMenFoRWdDcFBFRFk1MTA4a3F1S2dPRDU0VENySWtKa09GcnFOVFY2amQ3RQpRb0t0NVplOXJHY1VkRkJ6dFVPU0Vvd1JTMm8zUVpyR1BjTTJ2dGI5T3duK3dCeE9pWUhuaEYvYnQvOStlOEhJCnE1LzNtcXpVSU5MandibllOdHQzZkhiellhYjl4QzVHNHNVY0xtSEtQSnd6QUVOSXhIcHdERTdhWmRtSEMyTUUKbkhGdFNhdnZxa0JiQlE5MTZpZjVnUW9xWVdrY0RQT0p6RnFzcnFJc3IzUHhhR3IraEN3NzEwMnRYamZCK3p0OAprZ0U0Z0pnR3YzbURzbzlpLzlYZndRWGFyY2hld0xKTWF5dzNrcS8xR0RSUzg2a1J3U2U4WDkya2FFWGsvSUd5CmpySTN2NUtGYU5oN3VBR3hCYWcxNjhac3BPTld0ekpocDVxcnh6bkdiVmNGZ1BvcFNXRWJGUXJjSk1aN01WVEIKd2Q1Qm5HTFM3YWR3RXNQYkZLNlhoZWNsbXpSQTkraUMrNGlMSitlam9MSzlBYUZvbFNVUWtRNEJ0TDkwZnczcgpPSENNVzBQOGs2NVNxdWJnV2VQbU5IZHJKM2Vrem5zbmFFQmd0THhZZnZ5OWY5WXdKYzlwSHA3bHl1aTBFOTBMClJONThUWnV5ZTFuN2tuRHVLRGkxMWtpVm1CQm1aYlpxVG02Lzlia3JLSTdPNW1TcHJxVXVuLzAxKy9xcDYvSkwKcmlPZWptUFRRYVpuZEN3dmtzaU5QNjdqMjgzUTEzTnJZT1RMeDNzVW81U3VlOWgrZDVtbklZQ3QydmRyd1lubwpOVmh5a2lrdC9vclRQK1BHQkdRVysxc2JHWjlFRnlQTkR4SW5MdGZ0UXBpdklzTjhmM3ZXWWMrQ25wT1ozaG1NCmgvUUFicStJV2sydENLNnRPZVlObGc1SlNKVlQ2M21ldC9pSFVKUkxjZ3duTkpqOEVSVFZrNU1IdnRiUU1lL2IKeVVwaDUraWxUUW14QmFPZWxISlNacVJjUFNlRVdkRmJCVHF4akJ6ZGJ6ZWdxU1paekVtUHo1SDNJWXZBaDJhawo2QnZZQTR2Q0w4aEROdk9SQ2U2MTVHVlZrYWNySGd3UXNTWDh1WHhrV0lFQUpxdjZDRnVtRGIrdUZPS0VBSk9ECndKY3phcUJxWk9CNUdodWVWeVhjSFU1YTNMUFNwdTY0bFdkaE1BRlNIUVNqVzN2VlVrVURiQzhMWXovODdSL2QKSE5Sd3ZmQUo1ZUpLM0ROeFVaWVVNQkNRMkRtV3lTaHFUaDVQay9aV0R5aDVGRmNCUjBGSnAyaytFVjVJM29MUApCT2kxSjlmQnZzSlgzZnBCTk5OS3NYb09kLzNuc3BCc3ZSM01xRnlZWk8wa1VaSjFHcjRWMzUvYjhTMzIzL2gzCk56R0s2NTY4Y3BSeUVpRGhnSFNTZnhLZGJrcG84anlaaURFNDNnZDlPeXRsNzE5dUx4TlAyVmo5T3lmM2kxazQKWWMzUUhnY2FuSUk2YmpOR0xWZWh3K0tWaEFKRk1OUUdSYjlQVzVxS2hCTGtxZWt4WXJOcFBUejM1N3NSUmF3egpLZGdvbWRBQytBSlFrb1d0VFhZQ0Jtdy9SaFNvSm1rSWlpY3d0b29Ec2ZQR3UwRWhJUTlJNTUybnhXaStWZ3p4CmZmekljYUMreDFUOU5uSi9VNDJ3Wk1wcnV3SUZFaGN5UW1LRWg1SEN4OWZhNXZiNEdpSXFNMHRYWG1oemc0cWoKcWM3aDV2UUZDUW9mS1V0T2dJNmhzNzdZNE9MdzlSZ3NabXQzZll5Um9hK3p3YzdQNVBNQUFBQUFBQUFBQUFBQQpBQUFBRVNJelF3PT0KLS0tLS1FTkQgQ0VSVElGSUNBVEUgUkVRVUVTVC0tLS0tCg==}
- name: certificates-have-generation
  version: "1.37"
  want: '^201 .*"uid":"[^"]*","creationTimestamp"'
  requests:
  - send: POST /apis/certificates.k8s.io/v1/clustertrustbundles?dryRun=All
    body: {metadata: {name: b}, spec: {trustBundle: "-----BEGIN CERTIFICATE-----\nMIIBLDCB36ADAgECAhRXvMmsPlBKBWwM8uWApqlvb+zfIzAFBgMrZXAwDDEKMAgG\nA1UEAwwBYTAeFw0yNzAxMDgxMTMwMTFaFw0yNzAxMDkxMTMwMTFaMAwxCjAIBgNV\nBAMMAWEwKjAFBgMrZXADIQA4fjlmjHqPfLW5wupaUlozFWjDDibXs0UTC6vbgC3V\nb6NTMFEwHQYDVR0OBBYEFM4gyCTtWY8WK75Liiw6iLY96D5PMB8GA1UdIwQYMBaA\nFM4gyCTtWY8WK75Liiw6iLY96D5PMA8GA1UdEwEB/wQFMAMBAf8wBQYDK2VwA0EA\nyFFMlvaIlyTa/I9Dn0fSJF6wI0if4mgg53DtuW9F6nMTnQ21CSv78zwa744GE4bC\nWjNZqlmPT7RhumYjd8BTDQ==\n-----END CERTIFICATE-----\n"}}
