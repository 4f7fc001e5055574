# Two namespaces: shop (web, db, and batch in the node's own network) and ops (monitor).
apiVersion: v1
kind: Namespace
metadata: {name: shop, labels: {team: shop}}
---
apiVersion: v1
kind: Namespace
metadata: {name: ops, labels: {team: ops}}
---
apiVersion: v1
kind: Pod
metadata: {name: web, namespace: shop, uid: web, labels: {app: web}}
spec: {nodeName: here, containers: [{name: c, ports: [{name: http, containerPort: 80}]}]}
status: {podIPs: [{ip: 10.42.0.2}]}
---
apiVersion: v1
kind: Pod
metadata: {name: db, namespace: shop, uid: db, labels: {app: db}}
spec: {nodeName: here, containers: [{name: c, ports: [{name: sql, containerPort: 81}]}]}
status: {podIPs: [{ip: 10.42.0.3}]}
---
apiVersion: v1
kind: Pod
metadata: {name: monitor, namespace: ops, uid: monitor, labels: {app: monitor}}
spec: {nodeName: here, containers: [{name: c}]}
status: {podIPs: [{ip: 10.42.0.4}]}
---
apiVersion: v1
kind: Pod
metadata: {name: far, namespace: ops, uid: far, labels: {app: web}}
spec: {nodeName: there, containers: [{name: c, ports: [{name: http, containerPort: 8080}]}]}
status: {podIPs: [{ip: 10.42.1.9}]}
---
apiVersion: v1
kind: Pod
metadata: {name: batch, namespace: shop, uid: batch, labels: {app: web}}
spec: {nodeName: here, hostNetwork: true, containers: [{name: c}]}
status: {podIPs: [{ip: 10.42.0.1}]}
