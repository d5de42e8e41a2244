# Cluster DNS. Each node runs a server for its own pods, so the loss of a node does not affect DNS on the others.
# The join agent writes the Service manifest, because its address depends on the zone.
apiVersion: v1
kind: ServiceAccount
metadata: { name: coredns, namespace: kube-system }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: zonewright:dns }
rules:
  - { apiGroups: [''], resources: [services, namespaces], verbs: [list, watch] }
  - { apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: zonewright:dns }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: zonewright:dns }
subjects: [{ kind: ServiceAccount, name: coredns, namespace: kube-system }]
---
apiVersion: v1
kind: ConfigMap
metadata: { name: coredns, namespace: kube-system }
data:
  Corefile: |
    # Each pod queries the server on its own node, so this name resolves to that node.
    node.zone.local:1053 {
      errors
      template IN A {
        answer "{{ .Name }} 60 IN A {$NODE_IP}"
      }
      template IN ANY {
        rcode NOERROR
      }
    }
    .:1053 {
      errors
      health :8081
      ready :8181
      kubernetes cluster.local in-addr.arpa ip6.arpa {
        fallthrough in-addr.arpa ip6.arpa
      }
      # Try the machine's resolvers in order: the borders know the zone's names, and the VPC resolver does not.
      forward . /etc/resolv.conf {
        policy sequential
      }
      cache 30
      loadbalance
      reload
    }
---
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: coredns, namespace: kube-system, labels: { k8s-app: kube-dns } }
spec:
  selector: { matchLabels: { k8s-app: kube-dns } }
  updateStrategy: { rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } }
  template:
    metadata: { labels: { k8s-app: kube-dns } }
    spec:
      priorityClassName: system-node-critical
      serviceAccountName: coredns
      dnsPolicy: Default
      # Run on a node that is still joining, because the node's join test needs DNS.
      tolerations: [{ operator: Exists }]
      securityContext: { runAsNonRoot: true, runAsUser: 65534, runAsGroup: 65534 }
      containers:
        - name: coredns
          image: zonewright.dev/coredns:1
          imagePullPolicy: Never
          args: [-conf, /etc/coredns/Corefile]
          env: [{ name: NODE_IP, valueFrom: { fieldRef: { fieldPath: status.hostIP } } }]
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
            readOnlyRootFilesystem: true
          resources: { requests: { cpu: 50m, memory: 64Mi }, limits: { memory: 192Mi } }
          readinessProbe: { httpGet: { path: /ready, port: 8181 }, periodSeconds: 1 }
          livenessProbe:
            {
              httpGet: { path: /health, port: 8081 },
              periodSeconds: 10,
              timeoutSeconds: 5,
              failureThreshold: 6,
            }
          volumeMounts: [{ name: config, mountPath: /etc/coredns }]
      volumes: [{ name: config, configMap: { name: coredns } }]
