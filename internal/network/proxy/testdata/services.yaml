# Compiled for node "here" in zone "a" with the address 192.0.2.1: see rules.txt.
metadata: {name: plain, annotations: {story: "ready endpoints only; the second is not ready"}}
spec: {clusterIP: 10.43.0.1, clusterIPs: [10.43.0.1], ports: [{port: 80, protocol: TCP}]}
slices:
- addressType: IPv4
  ports: [{port: 8080, name: "", protocol: TCP}]
  endpoints:
  - {addresses: [10.42.0.2], nodeName: here}
  - {addresses: [10.42.0.3], nodeName: here, conditions: {ready: false}}
  - {addresses: [10.42.1.2], nodeName: there}
---
metadata: {name: no-slice, annotations: {story: "without endpoints packets are refused"}}
spec: {clusterIP: 10.43.0.1, clusterIPs: [10.43.0.1], ports: [{port: 80, protocol: TCP, nodePort: 30080}]}
---
metadata: {name: ending, annotations: {story: "none is ready: those that still serve while they end must do"}}
spec: {clusterIP: 10.43.0.1, clusterIPs: [10.43.0.1], ports: [{port: 80, protocol: TCP}]}
slices:
- addressType: IPv4
  ports: [{port: 80, name: "", protocol: TCP}]
  endpoints:
  - {addresses: [10.42.0.2], nodeName: here, conditions: {ready: false, serving: true, terminating: true}}
  - {addresses: [10.42.0.3], nodeName: here, conditions: {ready: false, serving: false, terminating: true}}
---
metadata: {name: two-families, annotations: {story: "each family has its own endpoints"}}
spec: {clusterIP: 10.43.0.1, clusterIPs: [10.43.0.1, "fd00:43::1"], ports: [{port: 80, protocol: TCP, nodePort: 30080}]}
slices:
- addressType: IPv4
  ports: [{port: 80, name: "", protocol: TCP}]
  endpoints: [{addresses: [10.42.0.2], nodeName: here}]
- addressType: IPv6
  ports: [{port: 80, name: "", protocol: TCP}]
  endpoints: [{addresses: ["fd00:42::2"], nodeName: here}]
---
metadata: {name: many-ports, annotations: {story: "ports by name, one number for two protocols"}}
spec:
  clusterIP: 10.43.0.1
  clusterIPs: [10.43.0.1]
  ports:
  - {name: dns, port: 53, protocol: UDP}
  - {name: dns-tcp, port: 53, protocol: TCP}
  - {name: link, port: 7, protocol: SCTP}
slices:
- addressType: IPv4
  ports: [{port: 1053, name: dns, protocol: UDP}, {port: 1053, name: dns-tcp, protocol: TCP}, {port: 7, name: link, protocol: SCTP}]
  endpoints: [{addresses: [10.42.0.2], nodeName: here}]
---
metadata: {name: outside, annotations: {story: "node port and external addresses: masqueraded, since the endpoint may be elsewhere"}}
spec: {type: NodePort, clusterIP: 10.43.0.1, clusterIPs: [10.43.0.1], externalIPs: [198.51.100.7], ports: [{port: 80, protocol: TCP, nodePort: 30080}]}
slices:
- addressType: IPv4
  ports: [{port: 80, name: "", protocol: TCP}]
  endpoints: [{addresses: [10.42.0.2], nodeName: here}, {addresses: [10.42.1.2], nodeName: there}]
---
metadata: {name: outside-local, annotations: {story: "externalTrafficPolicy Local: clients keep their address, the cluster itself goes everywhere"}}
spec: {type: NodePort, externalTrafficPolicy: Local, clusterIP: 10.43.0.1, clusterIPs: [10.43.0.1], ports: [{port: 80, protocol: TCP, nodePort: 30080}]}
slices:
- addressType: IPv4
  ports: [{port: 80, name: "", protocol: TCP}]
  endpoints: [{addresses: [10.42.0.2], nodeName: here}, {addresses: [10.42.1.2], nodeName: there}]
---
metadata: {name: outside-local-elsewhere, annotations: {story: "externalTrafficPolicy Local without an endpoint here: dropped, but for the cluster itself"}}
spec: {type: LoadBalancer, externalTrafficPolicy: Local, healthCheckNodePort: 30999, clusterIP: 10.43.0.1, clusterIPs: [10.43.0.1], ports: [{port: 80, protocol: TCP, nodePort: 30080}]}
slices:
- addressType: IPv4
  ports: [{port: 80, name: "", protocol: TCP}]
  endpoints: [{addresses: [10.42.1.2], nodeName: there}]
---
metadata: {name: inside-local, annotations: {story: "internalTrafficPolicy Local without an endpoint here: dropped"}}
spec: {internalTrafficPolicy: Local, clusterIP: 10.43.0.1, clusterIPs: [10.43.0.1], ports: [{port: 80, protocol: TCP}]}
slices:
- addressType: IPv4
  ports: [{port: 80, name: "", protocol: TCP}]
  endpoints: [{addresses: [10.42.1.2], nodeName: there}]
---
metadata: {name: balancer, annotations: {story: "a load balancer on this node, one elsewhere, and one that is a proxy of its own"}}
spec:
  type: LoadBalancer
  loadBalancerSourceRanges: [203.0.113.0/24, "2001:db8::/32", 198.51.100.5/32]
  clusterIP: 10.43.0.1
  clusterIPs: [10.43.0.1]
  ports: [{port: 80, protocol: TCP, nodePort: 30080}, {name: taken, port: 22, protocol: TCP}]
status: {loadBalancer: {ingress: [{ip: 192.0.2.1, ipMode: VIP}, {ip: 192.0.2.9, ipMode: VIP}, {ip: 192.0.2.10, ipMode: Proxy}]}}
slices:
- addressType: IPv4
  ports: [{port: 80, name: "", protocol: TCP}, {port: 22, name: taken, protocol: TCP}]
  endpoints: [{addresses: [10.42.0.2], nodeName: here}]
---
metadata: {name: sticky, uid: u, annotations: {story: "a client stays with its endpoint for three hours"}}
spec: {sessionAffinity: ClientIP, sessionAffinityConfig: {clientIP: {timeoutSeconds: 10800}}, clusterIP: 10.43.0.1, clusterIPs: [10.43.0.1], ports: [{port: 80, protocol: TCP}]}
slices:
- addressType: IPv4
  ports: [{port: 80, name: "", protocol: TCP}]
  endpoints: [{addresses: [10.42.0.2], nodeName: here}, {addresses: [10.42.1.2], nodeName: there}]
---
metadata: {name: near-node, annotations: {story: "endpoints that are meant for this node, since every one has such a hint"}}
spec: {clusterIP: 10.43.0.1, clusterIPs: [10.43.0.1], ports: [{port: 80, protocol: TCP}]}
slices:
- addressType: IPv4
  ports: [{port: 80, name: "", protocol: TCP}]
  endpoints:
  - {addresses: [10.42.0.2], nodeName: here, hints: {forNodes: [{name: here}], forZones: [{name: a}]}}
  - {addresses: [10.42.1.2], nodeName: there, hints: {forNodes: [{name: there}], forZones: [{name: a}]}}
---
metadata: {name: near-zone, annotations: {story: "endpoints that are meant for this zone"}}
spec: {clusterIP: 10.43.0.1, clusterIPs: [10.43.0.1], ports: [{port: 80, protocol: TCP}]}
slices:
- addressType: IPv4
  ports: [{port: 80, name: "", protocol: TCP}]
  endpoints:
  - {addresses: [10.42.0.2], nodeName: here, hints: {forZones: [{name: a}]}}
  - {addresses: [10.42.1.2], nodeName: there, hints: {forZones: [{name: a}, {name: b}]}}
  - {addresses: [10.42.2.2], nodeName: far, hints: {forZones: [{name: b}]}}
---
metadata: {name: half-hinted, annotations: {story: "hints that are not complete say nothing"}}
spec: {clusterIP: 10.43.0.1, clusterIPs: [10.43.0.1], ports: [{port: 80, protocol: TCP}]}
slices:
- addressType: IPv4
  ports: [{port: 80, name: "", protocol: TCP}]
  endpoints:
  - {addresses: [10.42.0.2], nodeName: here, hints: {forZones: [{name: a}]}}
  - {addresses: [10.42.1.2], nodeName: there}
---
metadata: {name: headless, annotations: {story: "without an address there is nothing to do"}}
spec: {clusterIP: None, clusterIPs: [None], ports: [{port: 80, protocol: TCP}]}
slices:
- addressType: IPv4
  ports: [{port: 80, name: "", protocol: TCP}]
  endpoints: [{addresses: [10.42.0.2], nodeName: here}]
---
metadata: {name: other-proxy, labels: {service.kubernetes.io/service-proxy-name: mesh}, annotations: {story: "another proxy serves it"}}
spec: {clusterIP: 10.43.0.1, clusterIPs: [10.43.0.1], ports: [{port: 80, protocol: TCP}]}
slices:
- addressType: IPv4
  ports: [{port: 80, name: "", protocol: TCP}]
  endpoints: [{addresses: [10.42.0.2], nodeName: here}]
---
metadata: {name: for-dns, annotations: {story: "a slice that is labelled headless is for DNS alone"}}
spec: {clusterIP: 10.43.0.1, clusterIPs: [10.43.0.1], ports: [{port: 80, protocol: TCP}]}
slices:
- metadata: {labels: {service.kubernetes.io/headless: ""}}
  addressType: IPv4
  ports: [{port: 80, name: "", protocol: TCP}]
  endpoints: [{addresses: [10.42.0.2], nodeName: here}]
