apiVersion: v1
kind: Service
metadata: {name: web}
spec: {type: NodePort, selector: {app: web}, ports: [{port: 443, targetPort: 8443}]}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: uploads}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: web}
data:
  nginx.conf: |
    daemon off; pid /tmp/pid; events {}
    http {
      access_log off;
      client_body_temp_path /tmp; proxy_temp_path /tmp; fastcgi_temp_path /tmp; uwsgi_temp_path /tmp; scgi_temp_path /tmp;
      server {
        listen 8443 ssl; ssl_certificate /tls/tls.crt; ssl_certificate_key /tls/tls.key;
        root /data;
        location = /edition { return 200 "edition {{ .Values.edition }}"; }
      }
    }
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web, edition: "{{ .Values.edition }}"}}
    spec:
      volumes:
      - {name: data, persistentVolumeClaim: {claimName: uploads}}
      - {name: config, configMap: {name: web}}
      - {name: tls, secret: {secretName: web-tls}}
      containers:
      - name: nginx
        image: "{{ .Values.image }}"
        command: [/usr/sbin/nginx, -e, stderr, -c, /config/nginx.conf]
        readinessProbe: {tcpSocket: {port: 8443}, periodSeconds: 2}
        volumeMounts: [{name: data, mountPath: /data}, {name: config, mountPath: /config}, {name: tls, mountPath: /tls}]
---
# The test runs its clients here, with the credentials that the namespace has.
apiVersion: v1
kind: Pod
metadata: {name: client}
spec:
  terminationGracePeriodSeconds: 1
  volumes: [{name: tls, secret: {secretName: web-tls}}, {name: db, secret: {secretName: db-ca}}]
  containers:
  - name: client
    image: "{{ .Values.image }}"
    command: [sleep, infinity]
    env:
    - {name: PGPASSWORD, valueFrom: {secretKeyRef: {name: postgres, key: password}}}
    - {name: REDISCLI_AUTH, valueFrom: {secretKeyRef: {name: redis, key: password}}}
    - {name: DB, valueFrom: {secretKeyRef: {name: db-app, key: password}}}
    volumeMounts: [{name: tls, mountPath: /tls}, {name: db, mountPath: /db}]
