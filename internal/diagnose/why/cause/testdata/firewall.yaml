a node port that the host's firewall closes:
  objects:
  - {<<: *service, spec: {<<: *expose, type: NodePort}}
  - *pod
  - &guarded
    <<: *node
    metadata:
      name: one
      annotations:
        proa.dev/blocked-ports: >-
          [{"kind": "node port", "name": "s", "port": 30080, "protocol": "TCP", "firewall": "ufw", "remedy": "ufw allow 30080/tcp"}]
  want: [info service/s has its node port 30080/TCP closed.*node/one.*ufw allow 30080/tcp]
a closed node port is no problem in a survey:
  {objects: [{<<: *service, spec: {<<: *expose, type: NodePort}}, *pod, *guarded], survey: true, want: []}
a node port that no command would open:
  objects:
  - {<<: *service, spec: {<<: *expose, type: NodePort}}
  - *pod
  - <<: *node
    metadata:
      name: one
      annotations:
        proa.dev/blocked-ports: >-
          [{"kind": "node port", "name": "s", "port": 30080, "protocol": "TCP", "firewall": "ufw", "reason": "proa cannot evaluate rule 7"}]
  want: [info service/s has its node port 30080/TCP closed.*ufw.*cannot evaluate rule 7]
