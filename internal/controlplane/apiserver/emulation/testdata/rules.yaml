# Requests whose results depend on the version. `make compare` sends them to each release's kube-apiserver too.
# In the given version, "CODE WARNINGS BODY" of the last response matches the regular expression; in later ones it does not.
# A request is "METHOD PATH [CONTENT-TYPE]". Every rule and plugin of the table has a case of its name.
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
