apiVersion: v1
kind: Service
metadata: {name: redis}
spec: {selector: {app: redis}, ports: [{port: 6379}]}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: redis}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: redis}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: redis}}
  template:
    metadata: {labels: {app: redis, edition: "{{ .Values.edition }}"}}
    spec:
      volumes: [{name: data, persistentVolumeClaim: {claimName: redis}}]
      containers:
      - name: redis
        image: "{{ .Values.image }}"
        command: [redis-server, --dir, /data, --appendonly, "yes", --appendfsync, always, --requirepass, $(PASSWORD)]
        env: [{name: PASSWORD, valueFrom: {secretKeyRef: {name: redis, key: password}}}]
        readinessProbe: {tcpSocket: {port: 6379}, periodSeconds: 2}
        volumeMounts: [{name: data, mountPath: /data}]
