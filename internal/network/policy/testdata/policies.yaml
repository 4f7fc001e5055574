# nothing comes in
metadata: {name: deny-all, namespace: shop}
spec: {podSelector: {}, policyTypes: [Ingress]}
---
# pods of the namespace by label, on a port by its name
metadata: {name: db, namespace: shop}
spec:
  podSelector: {matchLabels: {app: db}}
  ingress: [{from: [{podSelector: {matchLabels: {app: web}}}], ports: [{port: sql}]}]
---
# pods of other namespaces, everybody there and some; ports of both protocols and a range
metadata: {name: monitoring, namespace: shop}
spec:
  podSelector: {}
  ingress:
  - from: [{namespaceSelector: {matchLabels: {team: ops}}}]
    ports: [{port: 80}, {port: 53, protocol: UDP}, {port: 9000, endPort: 9999}, {protocol: SCTP}]
  - from: [{namespaceSelector: {}, podSelector: {matchLabels: {app: monitor}}}]
---
# out to addresses with exceptions, and to a named port of whatever pod has it
metadata: {name: out, namespace: shop}
spec:
  podSelector: {matchLabels: {app: web}}
  policyTypes: [Egress]
  egress:
  - to: [{ipBlock: {cidr: 192.0.2.0/24, except: [192.0.2.0/30, 192.0.2.128/25]}}]
  - ports: [{port: http}]
---
# a policy for a pod of another node is not in this node's kernel
metadata: {name: elsewhere, namespace: ops}
spec: {podSelector: {matchLabels: {app: web}}, policyTypes: [Ingress, Egress]}
---
# DNS, as most examples allow it, and nothing else
metadata: {name: dns, namespace: shop}
spec:
  podSelector: {matchLabels: {app: db}}
  policyTypes: [Egress]
  egress:
  - to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}, podSelector: {matchLabels: {k8s-app: kube-dns}}}]
    ports: [{port: 53, protocol: UDP}, {port: 53}]
