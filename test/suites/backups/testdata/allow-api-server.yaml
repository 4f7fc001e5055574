apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: api-server}
spec: {policyTypes: [Egress], egress: [{ports: [{port: 6443}]}]}
