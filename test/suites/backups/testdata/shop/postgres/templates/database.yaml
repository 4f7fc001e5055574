apiVersion: v1
kind: Service
metadata: {name: postgres}
spec: {clusterIP: None, selector: {app: postgres}, ports: [{port: 5432}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: postgres}
spec:
  serviceName: postgres
  selector: {matchLabels: {app: postgres}}
  template:
    metadata: {labels: {app: postgres, edition: "{{ .Values.edition }}"}}
    spec:
      containers:
      - name: postgres
        image: "{{ .Values.image }}"
        command: [sh, -ec]
        args:
        - |
          echo "$PASSWORD" >/tmp/password
          [ -d $PGDATA ] || initdb --no-sync --no-locale --username=postgres --auth=scram-sha-256 --pwfile=/tmp/password --wal-segsize=1
          echo 'host all all all scram-sha-256' >$PGDATA/pg_hba.conf
          exec postgres -k /tmp -h '*' -c shared_buffers=4MB
        env:
        - {name: PGDATA, value: /data/postgres}
        - {name: PASSWORD, valueFrom: {secretKeyRef: {name: postgres, key: password}}}
        readinessProbe: {tcpSocket: {port: 5432}, periodSeconds: 2}
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
# It adds a row whenever it runs, so the data shows a repetition.
apiVersion: batch/v1
kind: Job
metadata: {name: migrate, annotations: {helm.sh/hook: post-install}}
spec:
  template:
    spec:
      restartPolicy: OnFailure
      containers:
      - name: migrate
        image: "{{ .Values.image }}"
        command: [psql, -h, postgres, -U, postgres, -c, "CREATE TABLE IF NOT EXISTS orders (id text); INSERT INTO orders VALUES (random())"]
        env: [{name: PGPASSWORD, valueFrom: {secretKeyRef: {name: postgres, key: password}}}]
