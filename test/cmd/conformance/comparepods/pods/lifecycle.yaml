# Order of starts and stops, hooks, probes, restarts, updates and deletion.
#
# "A before B" is tested by making A slow and listing both in order. "B does not wait for A" is
# tested by making A await B. Load can hide a fault from either, but cannot fake one.
- name: start-order
  spec:
    initContainers:
    - {name: first, command: [probe, await go, sleep 1s]}
    - name: sidecar
      restartPolicy: Always
      command: &idle [probe, idle]
      lifecycle: &slowStart {postStart: {exec: {command: [probe, sleep 2s]}}}
      startupProbe: {exec: {command: [probe, 1:await started]}}
    - {name: second, command: [probe, sleep 1s]}
    containers: [{name: a, command: *idle, lifecycle: *slowStart}, {name: b, command: *idle, lifecycle: *slowStart}, {name: c, command: *idle}]
  steps: [{until: first=running}, {release: go}, {until: "sidecar=running sidecar.startup:start"}, {release: started}, {until: up}]
  order:
  - ["first:exit", "sidecar.postStart:exit", "sidecar.startup:start", "sidecar.startup:exit", "second:start", "second:exit", "a.postStart:exit", "b:start"]
  - ["b.postStart:exit", "c:start"]
- name: stop-order
  spec:
    initContainers:
    - {name: s1, restartPolicy: Always, command: &slow [probe, idle, sleep 1s]}
    - {name: s2, restartPolicy: Always, command: *slow, lifecycle: {preStop: {exec: {command: [probe]}}}}
    containers:
    - {name: a, command: [probe, idle, "await s2.preStop:exit", await go], lifecycle: {preStop: {exec: {command: [probe, "await b:SIGTERM", sleep 1s]}}}}
    - {name: b, command: [probe, idle, exit 1]}
  steps: [{wait: up}, {delete: 90}, {wait: "a:SIGTERM b:exit"}, {sleep: 2}, {until: Running}, {release: go}]
  order: [["a.preStop:exit", "a:SIGTERM", "a:exit", "s2:SIGTERM", "s2:exit", "s1:SIGTERM"]]
- name: job-with-sidecar
  spec:
    restartPolicy: Never
    initContainers: [{name: sidecar, restartPolicy: Always, command: [probe, idle, exit 7], lifecycle: {preStop: {exec: {command: [probe]}}}}]
    containers: [{command: [probe, mark idle, await go]}]
  steps: [{wait: up}, {release: go}, {until: Succeeded sidecar=terminated PodReadyToStartContainers=False}]
  order: [["main:exit", "sidecar.preStop:start", "sidecar:SIGTERM"]]
- name: sidecar-restarts
  spec:
    restartPolicy: Never
    initContainers: [{name: sidecar, restartPolicy: Always, command: [probe, 1:mark idle, 1:await go, 1:exit 0, idle]}]
    containers: [{command: *idle}]
  steps: [{wait: up}, {release: go}, {until: up sidecar.restarts=1}]
- name: init-fails
  spec:
    restartPolicy: Never
    initContainers: [{name: sidecar, restartPolicy: Always, command: *idle}, {name: init, command: [probe, "await sidecar:idle", exit 3]}, {name: never}]
    containers: [{}]
  steps: [{until: Failed sidecar=terminated PodReadyToStartContainers=False}]
- name: init-retries
  spec: {initContainers: [{name: init, command: [probe, 1:exit 3, 2:exit 4]}], containers: [{command: *idle}]}
  steps: [{wait: init.restarts=1 event=BackOff}, {until: up}]
- name: crash-loop
  spec: {containers: [{command: [probe, 1:out first\n, 1:exit 1, 2:out second\n, 2:exit 0, out third\n, idle]}]}
  steps: [{wait: main.restarts=1 event=BackOff}, {until: up main.restarts=2}, {logs: {previous: true}}]
- name: on-failure
  spec: {restartPolicy: OnFailure, containers: [{command: [probe, 1:write /tmp/left x, 1:exit 1, tree /tmp]}, {name: once, command: [probe]}]}
  steps: [{until: Succeeded PodReadyToStartContainers=False}]
- name: restart-rules
  spec:
    restartPolicy: Always
    containers:
    - {name: rule, restartPolicy: Never, restartPolicyRules: [{action: Restart, exitCodes: {operator: In, values: [42]}}], command: [probe, 1:exit 42, exit 1]}
    - {name: not-in, restartPolicy: Never, restartPolicyRules: [{action: Restart, exitCodes: {operator: NotIn, values: [5]}}], command: [probe, 1:exit 0, exit 5]}
    - {name: on-failure, restartPolicy: OnFailure, command: [probe]}
  steps: [{until: Failed PodReadyToStartContainers=False}]
- name: restart-all
  spec:
    restartPolicy: Never
    initContainers: [{name: init, command: [probe]}]
    containers:
    - {name: trigger, restartPolicy: Never, restartPolicyRules: [{action: RestartAllContainers, exitCodes: {operator: In, values: [42]}}], command: [probe, 1:mark idle, 1:await go, 1:exit 42, idle]}
    - {name: other, command: *idle, lifecycle: {preStop: {exec: {command: [probe]}}}}
  steps: [{wait: up}, {release: go}, {until: up trigger.restarts=1 other.restarts=1}]
  order: [["trigger:exit", "init#2:exit", "other#2:start"]]
- name: post-start-fails
  spec:
    restartPolicy: Never
    containers:
    - command: [probe, idle, exit 1]
      lifecycle: {postStart: {exec: {command: [probe, "await main:idle", out why, exit 1]}}, preStop: {exec: {command: [probe]}}}
    - {name: missing, command: [probe], lifecycle: {preStop: {exec: {command: [/missing]}}}}
  steps: [{until: Failed PodReadyToStartContainers=False}]
- name: post-start-blocks
  spec: {containers: [{command: *idle, lifecycle: {postStart: {exec: {command: [probe, await go]}}}}, {name: next, command: *idle}]}
  steps: [{wait: "main.postStart:start"}, {until: Pending}, {logs: {container: main}}, {release: go}, {until: up}]
- name: pre-stop-fails
  spec:
    containers:
    - {name: exit, command: *idle, lifecycle: {preStop: {exec: {command: [probe, err why, exit 1]}}}}
    - {name: missing, command: *idle, lifecycle: {preStop: {exec: {command: [/missing]}}}}
    - {name: refused, command: *idle, lifecycle: {preStop: {httpGet: {port: 1}}}}
    - {name: tcp, command: *idle, lifecycle: {preStop: {tcpSocket: {port: 1}}}}
    - {name: sleep, command: *idle, lifecycle: {preStop: {sleep: {seconds: 1}}, postStart: {sleep: {seconds: 0}}}}
- name: pre-stop-overruns
  spec: {terminationGracePeriodSeconds: 3, containers: [{command: [probe, hang], lifecycle: {preStop: {exec: {command: [probe, hang]}}}}]}
  racy: FailedPreStopHook|^main.preStop # on a busy host the hook may not start in time
- name: http-hooks
  spec:
    containers:
    - {name: server, command: [probe, serve, idle, "await a:exit", "await b:exit"], lifecycle: {postStart: {exec: {command: [probe, "await server:serving"]}}}}
    - name: a
      command: *idle
      ports: [{name: web, containerPort: 8080}]
      lifecycle:
        postStart: {httpGet: {port: web, path: "post-start?a=b c", httpHeaders: [{name: X-Mine, value: one}]}}
        preStop: {httpGet: {port: 8080, path: /status/500}}
    - name: b
      command: *idle
      lifecycle: {postStart: {httpGet: {port: 8443, scheme: HTTPS, path: /secure}}, preStop: {httpGet: {port: 8080, scheme: HTTPS, path: /fallback}}}
- name: http-probes
  spec:
    initContainers: [&server {name: server, restartPolicy: Always, command: [probe, serve, idle], startupProbe: {exec: {command: [probe, "await server:serving"]}}}]
    containers:
    - {name: plain, command: *idle, ports: [{name: web, containerPort: 8080}], readinessProbe: {httpGet: {port: web, path: "plain?a=b%20c#fragment"}}}
    - name: headers
      command: *idle
      readinessProbe:
        httpGet: {port: 8080, path: /headers, httpHeaders: [{name: Host, value: a.test}, {name: user-agent, value: mine}, {name: Accept, value: ""}, {name: X-Two, value: a}, {name: X-Two, value: b}]}
    - {name: secure, command: *idle, readinessProbe: {httpGet: {port: 8443, scheme: HTTPS, path: /secure}}}
    - {name: redirect, command: *idle, readinessProbe: {httpGet: {port: 8080, path: "/redirect?to=/target"}}}
    - {name: grpc, command: *idle, readinessProbe: {grpc: {port: 8080, service: up}}}
    - {name: tcp, command: *idle, readinessProbe: {tcpSocket: {port: 7000, host: 192.0.2.1}, successThreshold: 2, initialDelaySeconds: 1}}
  racy: Killing # a pod has a budget of 25 events
- name: probes-fail
  spec:
    initContainers: [*server]
    containers:
    - {name: status, command: *idle, readinessProbe: {periodSeconds: 5, httpGet: {port: 8080, path: /status/503}}}
    - {name: refused, command: *idle, readinessProbe: {periodSeconds: 5, httpGet: {port: 1, host: 192.0.2.1}}}
    - {name: tcp, command: *idle, readinessProbe: {periodSeconds: 5, tcpSocket: {port: 1}}}
    - {name: grpc, command: *idle, readinessProbe: {periodSeconds: 5, grpc: {port: 8080, service: down}}}
  steps: [{until: "event=status/Unhealthy event=refused/Unhealthy event=tcp/Unhealthy event=grpc/Unhealthy grpc:idle"}]
- name: probes-misbehave
  spec:
    initContainers: [*server]
    containers:
    - {name: timeout, command: *idle, readinessProbe: {periodSeconds: 5, timeoutSeconds: 1, httpGet: {port: 8080, path: /hang}}}
    - {name: elsewhere, command: *idle, readinessProbe: {periodSeconds: 5, httpGet: {port: 8080, path: "/redirect?to=http://other.test/"}}}
    - {name: no-port, command: *idle, readinessProbe: {periodSeconds: 5, httpGet: {port: unknown}}}
  steps: [{until: "event=timeout/Unhealthy event=elsewhere/ProbeWarning event=no-port/Unhealthy elsewhere=ready no-port:idle"}]
- name: exec-probes-fail
  spec:
    containers:
    - {name: output, command: *idle, readinessProbe: {periodSeconds: 60, exec: {command: [probe, out out\n, err err\n, exit 1]}}}
    - {name: missing, command: *idle, readinessProbe: {periodSeconds: 60, exec: {command: [/missing]}}}
    - {name: timeout, command: *idle, readinessProbe: {periodSeconds: 60, timeoutSeconds: 2, exec: {command: [probe, sleep 1m]}}}
  steps: [{until: "event=output/Unhealthy event=missing/Unhealthy event=timeout/Unhealthy timeout:idle"}]
  racy: "^timeout.readiness" # it may time out before it has started
- name: liveness
  spec:
    containers:
    - command: [probe, 1:hang, idle]
      livenessProbe: {failureThreshold: 2, terminationGracePeriodSeconds: 5, exec: {command: [probe, "await main:idle", 1:exit 1, 3:exit 1, 4:exit 1]}}
  steps: [{until: up main.restarts=1}]
  order: [["main.liveness#4:exit", "main:SIGTERM", "main#2:start"]]
- name: liveness-pre-stop
  spec:
    containers:
    - command: *idle
      lifecycle: {preStop: {exec: {command: [probe]}}}
      livenessProbe: {failureThreshold: 1, exec: {command: [probe, "await main:idle", 1:exit 1]}}
  steps: [{until: up main.restarts=1}]
  order: [["main.liveness:exit", "main.preStop:exit", "main:SIGTERM", "main#2:start"]]
- name: startup-fails
  spec:
    restartPolicy: Never
    containers:
    - command: *idle
      startupProbe: {failureThreshold: 1, exec: {command: [probe, "await main:idle", exit 1]}}
      livenessProbe: {exec: {command: [probe]}}
      readinessProbe: {exec: {command: [probe]}}
  steps: [{until: Succeeded PodReadyToStartContainers=False}]
- name: readiness-changes
  spec: {containers: [{command: *idle, readinessProbe: {failureThreshold: 1, exec: {command: [probe, 2:await down, 2:exit 1, 3:await back]}}}]}
  steps: [{until: up}, {release: down}, {until: Ready=False}, {release: back}, {until: up}]
- name: readiness-gate
  spec: {readinessGates: [{conditionType: example.test/gate}], containers: [{command: *idle}]}
  steps:
  - until: "ContainersReady main:idle"
  - status: {conditions: [{type: example.test/gate, status: "True"}]}
  - until: up
- name: deadline
  spec: {activeDeadlineSeconds: 3600, containers: [{command: *idle, lifecycle: {preStop: {exec: {command: [probe]}}}}]}
  steps: [{wait: up}, {patch: {spec: {activeDeadlineSeconds: 1}}}, {until: Failed main=terminated PodReadyToStartContainers=False}]
- name: image-update
  spec:
    restartPolicy: Never
    initContainers: [{name: init, command: [probe]}, {name: sidecar, restartPolicy: Always, command: *idle}]
    containers: [{command: [probe, report env, idle], lifecycle: {preStop: {exec: {command: [probe]}}}}, {name: other, command: *idle}]
  steps:
  - wait: up
  - patch: {spec: {containers: [{name: main, image: "registry.test/probe:2"}]}}
  - until: up main.restarts=1
  - patch: {spec: {initContainers: [{name: init, image: "registry.test/probe:2"}, {name: sidecar, image: "registry.test/probe:2"}]}}
  - until: up sidecar.restarts=1
- name: ephemeral
  spec: {volumes: [{name: v, emptyDir: {}}], containers: [{command: *idle, resources: {limits: {memory: 200Mi}}}]}
  steps:
  - wait: up
  - debug: {name: target, targetContainerName: main, volumeMounts: [{name: v, mountPath: /v}]}
  - debug: {name: short, command: [probe, out done, exit 1]}
  - until: up target=running short=terminated
  - logs: {container: short}
  racy: '^target: marks|^end: .*\[target\]\.state' # it dies with its target
- name: delete-ignored
  spec: {containers: [{command: [probe, hang]}]}
  steps: [{wait: up}, {delete: 3}]
- name: delete-again
  spec: {containers: [{command: [probe, hang]}]}
  steps: [{wait: up}, {delete: 15}, {wait: "main:SIGTERM"}, {delete: 1}]
- name: delete-force
  spec: {containers: [{command: *idle, lifecycle: {preStop: {exec: {command: [probe]}}}}]}
  steps: [{wait: up}, {delete: 0}, {wait: "main:exit"}]
  racy: ^end|Killing|preStop # the recording may end before the event, and the hook has only a second
- name: delete-in-init
  spec: {initContainers: [{name: init, command: [probe, idle, exit 1]}], containers: [{}]}
  steps: [{wait: "init:idle init=running"}, {delete: -1}]
- name: delete-in-post-start
  spec: {containers: [{name: first, command: *idle}, {command: *idle, lifecycle: {postStart: {exec: {command: [probe, mark idle, await go]}}, preStop: {exec: {command: [probe]}}}}]}
  steps: [{wait: "main:idle main.postStart:idle"}, {delete: 60}]
  order: [["main.preStop:start", "main:SIGTERM"]]
- name: stop-signal
  spec: {os: {name: linux}, containers: [{command: *idle, lifecycle: {stopSignal: SIGUSR2}}]}
  order: [["main:SIGUSR2", "main:exit"]]
- name: delete-in-back-off
  spec: {containers: [{command: [probe, exit 1]}]}
  steps: [{wait: main.restarts=1 event=BackOff}, {delete: -1}]
- name: delete-keeps-probing
  spec:
    containers:
    - command: [probe, idle, write /tmp/stopping x, await go]
      readinessProbe: {failureThreshold: 1, timeoutSeconds: 90, exec: {command: [probe, 2:watch /tmp/stopping x, 2:exit 1, 3:await go]}}
  steps: [{wait: up}, {delete: 90}, {wait: event=Unhealthy}, {sleep: 2}, {until: Running}, {release: go}]
