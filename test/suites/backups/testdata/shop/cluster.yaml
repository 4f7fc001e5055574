apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata: {name: db}
spec:
  instances: 2
  storage: {size: 1Gi}
  bootstrap: {initdb: {walSegmentSize: 1}}
  postgresql: {parameters: {shared_buffers: 4MB}, synchronous: {method: any, number: 1}}
  probes: {startup: {periodSeconds: 2}, readiness: {periodSeconds: 2}}
