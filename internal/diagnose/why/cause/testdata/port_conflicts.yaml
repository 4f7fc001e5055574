a load balancer whose port a host process has:
  objects:
  - {<<: *service, spec: {<<: *expose, type: NodePort}}
  - *pod
  - <<: *node
    metadata:
      name: one
      annotations:
        proa.dev/port-conflicts: >-
          [{"loser": {"kind": "load balancer", "name": "s", "address": "192.0.2.1", "port": 80, "protocol": "TCP"},
            "owner": {"kind": "host process", "address": "0.0.0.0", "port": 80, "protocol": "TCP"}},
           {"loser": {"kind": "load balancer", "name": "s", "address": "192.0.2.2", "port": 80, "protocol": "TCP"},
            "owner": {"kind": "host process", "address": "0.0.0.0", "port": 80, "protocol": "TCP"}},
           {"loser": {"kind": "host port", "name": "s", "address": "0.0.0.0", "port": 30080, "protocol": "TCP"},
            "owner": {"kind": "node port", "name": "other", "address": "0.0.0.0", "port": 30080, "protocol": "TCP"}}]
  want: [error service/s has a port that is in use on node/one.*load balancer 80/TCP is not served.*host process]
a load balancer that has lost only its port on localhost:
  objects:
  - {<<: *service, spec: {<<: *expose, type: NodePort}}
  - *pod
  - <<: *node
    metadata:
      name: one
      annotations:
        proa.dev/port-conflicts: >-
          [{"loser": {"kind": "localhost port", "name": "s", "address": "127.0.0.1", "port": 5432, "protocol": "TCP"},
            "owner": {"kind": "host process", "address": "127.0.0.1", "port": 5432, "protocol": "TCP"}}]
  want: [info service/s has a port that is in use on node/one.*localhost port 5432/TCP is not served.*host process]
