# Three nodes in one namespace:
#
#   kubectl create secret generic rsqld --from-literal=join-secret="$(openssl rand -hex 32)"
#   kubectl apply -f kubernetes.yaml
#   kubectl exec rsqld-0 -- rsqld init rsqld-0.rsqld:4001
#   kubectl exec rsqld-0 -- rsqld user add shop --role write
#
# Programs in this namespace connect to rsqld-0.rsqld:4001,rsqld-1.rsqld:4001,rsqld-2.rsqld:4001, or with HTTPS to
# rsqld-http:4001. Programs in other namespaces add the namespace to each name: rsqld-0.rsqld.NAMESPACE:4001.
# Read docs/kubernetes.md before you upgrade or scale down. A change of this file restarts no pod.
apiVersion: v1
kind: Service
metadata:
  name: rsqld
  labels: {app: rsqld}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # nodes find each other before the cluster exists
  selector: {app: rsqld}
  ports:
    - {name: quic, port: 4001, protocol: UDP}
    - {name: https, port: 4001, protocol: TCP}
---
apiVersion: v1
kind: Service
metadata:
  name: rsqld-http
  labels: {app: rsqld}
spec:
  selector: {app: rsqld}
  ports:
    - {name: https, port: 4001, protocol: TCP}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rsqld
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: rsqld}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rsqld
  labels: {app: rsqld}
spec:
  serviceName: rsqld
  replicas: 3
  podManagementPolicy: Parallel # no node is ready before the cluster exists
  updateStrategy:
    type: OnDelete # a rolling update ignores the budget, and stops a pod while another one is not ready
    rollingUpdate: null # or Kubernetes refuses to change the type of an existing set
  selector:
    matchLabels: {app: rsqld}
  template:
    metadata:
      labels: {app: rsqld}
    spec:
      # After SIGTERM, a node serves for three periods of its readiness probe, so it needs no preStop hook.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: rsqld}
      containers:
        - name: rsqld
          image: rsqld:latest
          env:
            - name: RSQLD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: RSQLD_ADVERTISE # clients of all namespaces receive this name
              value: $(RSQLD_NAME).rsqld.$(POD_NAMESPACE).svc:4001
            - name: RSQLD_JOIN
              value: rsqld-0.rsqld:4001,rsqld-1.rsqld:4001,rsqld-2.rsqld:4001
            - name: RSQLD_JOIN_SECRET
              valueFrom: {secretKeyRef: {name: rsqld, key: join-secret}}
            - name: RSQLD_HTTP_HOST # replace cluster.local if your cluster has another domain
              value: "rsqld-http,rsqld-http.$(POD_NAMESPACE),rsqld-http.$(POD_NAMESPACE).svc,\
                rsqld-http.$(POD_NAMESPACE).svc.cluster.local,\
                $(RSQLD_NAME).rsqld,$(RSQLD_NAME).rsqld.$(POD_NAMESPACE),$(RSQLD_NAME).rsqld.$(POD_NAMESPACE).svc.cluster.local"
            - name: RSQLD_MEMORY
              value: 768MiB
            - name: RSQLD_LOG_FORMAT
              value: json
          ports:
            - {name: quic, containerPort: 4001, protocol: UDP}
            - {name: https, containerPort: 4001, protocol: TCP}
          readinessProbe:
            httpGet: {path: /readyz, port: https, scheme: HTTPS}
            periodSeconds: 2
          # There is no liveness probe: the process ends when it cannot continue.
          resources:
            requests: {cpu: 500m, memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/rsqld}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
