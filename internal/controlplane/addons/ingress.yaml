# The ingress addon. `--addons none` removes it. An upgrade of proa replaces this file, unless it was edited.
# To configure Traefik, leave the file alone and set `args` in the Deployment with kubectl. They survive upgrades.
apiVersion: v1
kind: Namespace
metadata:
  name: proa-ingress
  labels: {pod-security.kubernetes.io/enforce: restricted}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: traefik, namespace: proa-ingress}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: "proa:ingress"}
rules:
- apiGroups: [""]
  resources: [configmaps, namespaces, nodes, secrets, services]
  verbs: &read [get, list, watch]
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: *read
- apiGroups: [networking.k8s.io]
  resources: [ingressclasses, ingresses]
  verbs: *read
- apiGroups: [networking.k8s.io]
  resources: [ingresses/status]
  verbs: [update]
- apiGroups: [gateway.networking.k8s.io]
  resources: [backendtlspolicies, gatewayclasses, gateways, grpcroutes, httproutes, referencegrants, tlsroutes]
  verbs: *read
- apiGroups: [gateway.networking.k8s.io]
  resources: [backendtlspolicies/status, gatewayclasses/status, gateways/status, grpcroutes/status, httproutes/status, tlsroutes/status]
  verbs: [update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "proa:ingress"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "proa:ingress"}
subjects: [{kind: ServiceAccount, name: traefik, namespace: proa-ingress}]
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata:
  name: traefik
  annotations: {ingressclass.kubernetes.io/is-default-class: "true"}
spec: {controller: traefik.io/ingress-controller}
---
apiVersion: v1
kind: Service
metadata:
  name: traefik
  namespace: proa-ingress
  # A host with a replica keeps its clients' addresses. Unlike with externalTrafficPolicy Local, the others still serve.
  annotations: {proa.dev/prefer-local-endpoints: "true"}
spec:
  type: LoadBalancer
  selector: {app.kubernetes.io/name: traefik}
  ports:
  - {name: web, port: 80}
  - {name: websecure, port: 443}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: traefik
  namespace: proa-ingress
  annotations:
    kubernetes.io/description: Add Traefik's options to args. proa reverts changes to the fields that it sets, such as command.
    proa.dev/replica-per-server: "true"
spec:
  selector:
    matchLabels: &labels {app.kubernetes.io/name: traefik}
  template:
    metadata: {labels: *labels}
    spec:
      serviceAccountName: traefik
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            preference: {matchExpressions: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
        # Traefik matches a Gateway's listeners by the ports that it listens on, so those must be 80 and 443.
        sysctls: [{name: net.ipv4.ip_unprivileged_port_start, value: "0"}]
      containers:
      - name: traefik
        image: docker.io/library/traefik:v3.7.13
        # The official images have the binary in /usr/local/bin, or in / if they have no shell.
        env: [{name: PATH, value: "/usr/local/bin:/usr/bin:/bin:/"}]
        # These options are in the command, so that args belongs to the user.
        command:
        - traefik
        - --entryPoints.web.address=:80
        - --entryPoints.web.asDefault=true
        - --entryPoints.websecure.address=:443
        - --entryPoints.websecure.asDefault=true
        - --entryPoints.websecure.http.tls=true
        - --entryPoints.traefik.address=:8080
        - --ping=true
        - --providers.providersThrottleDuration=200ms
        - --providers.kubernetesIngress=true
        - --providers.kubernetesIngress.ingressEndpoint.publishedService=proa-ingress/traefik
        - --providers.kubernetesGateway=true
        - --providers.kubernetesGateway.statusAddress.service.namespace=proa-ingress
        - --providers.kubernetesGateway.statusAddress.service.name=traefik
        - --global.checkNewVersion=false
        - --global.sendAnonymousUsage=false
        - --log.level=INFO
        - --log.noColor=true
        # /ping responds before Traefik has read its routes and certificates.
        readinessProbe:
          httpGet: {path: /ping, port: 8080}
          initialDelaySeconds: 5
          periodSeconds: 2
        # A terminating pod gets connections until every node has removed its endpoint.
        lifecycle:
          preStop: {sleep: {seconds: 5}}
        resources:
          requests: {cpu: 50m, memory: 64Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: traefik}
spec: {controllerName: traefik.io/gateway-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: traefik, namespace: proa-ingress}
spec:
  gatewayClassName: traefik
  listeners:
  - name: web
    port: 80
    protocol: HTTP
    allowedRoutes: {namespaces: {from: All}}
