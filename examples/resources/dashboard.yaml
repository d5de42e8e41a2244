# A read-only web UI for the cluster: https://codeberg.org/hjacobs/kube-web-view
# To open it: zonewright zone tunnel zone03 -- kubectl port-forward -n dashboard service/dashboard 8080:80
apiVersion: v1
kind: ServiceAccount
metadata: { name: dashboard }
---
# The built-in "view" role excludes Secrets.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: dashboard-view }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view }
subjects: [{ kind: ServiceAccount, name: dashboard, namespace: dashboard }]
---
# The "view" role also excludes cluster-scoped resources.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: dashboard }
rules: [{ apiGroups: [''], resources: [nodes, persistentvolumes], verbs: [get, list] }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: dashboard }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: dashboard }
subjects: [{ kind: ServiceAccount, name: dashboard, namespace: dashboard }]
---
# The dashboard has no authentication, so deny all ingress. Network policies do not affect "kubectl port-forward".
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: closed }
spec: { podSelector: {}, policyTypes: [Ingress] }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: dashboard }
spec:
  selector:
    matchLabels: { app: dashboard }
  template:
    metadata:
      labels: { app: dashboard }
    spec:
      serviceAccountName: dashboard
      containers:
        - name: view
          image: hjacobs/kube-web-view:21.2.0
          readinessProbe: { httpGet: { path: /health, port: 8080 }, timeoutSeconds: 5 }
          resources:
            requests: { cpu: 10m, memory: 100Mi }
          securityContext:
            runAsUser: 1000
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
---
apiVersion: v1
kind: Service
metadata: { name: dashboard }
spec:
  selector: { app: dashboard }
  ports: [{ port: 80, targetPort: 8080 }]
