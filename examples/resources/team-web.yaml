# A namespace for one team, with a resource quota and no ingress from other namespaces. List it under "resources" in a zone file.
apiVersion: v1
kind: Namespace
metadata: { name: web }
---
apiVersion: v1
kind: ResourceQuota
metadata: { name: share, namespace: web }
spec:
  hard: { requests.cpu: '4', requests.memory: 8Gi }
---
# Default requests. The quota refuses pods whose containers have none.
apiVersion: v1
kind: LimitRange
metadata: { name: defaults, namespace: web }
spec:
  limits:
    - type: Container
      defaultRequest: { cpu: 100m, memory: 128Mi }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: only-own, namespace: web }
spec:
  podSelector: {}
  policyTypes: [Ingress]
  ingress:
    - from: [{ podSelector: {} }]
