# Blocks all connections to and from the pods of a namespace, except DNS queries. Further policies allow what they need.
# Services run in the namespace "default". Routers and health checks still reach them: see docs/security/network-policies.md.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: default-deny }
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
  egress:
    # No port is named, because another policy controller would need port 1053 instead of 53.
    - to:
        - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: kube-system } }
          podSelector: { matchLabels: { k8s-app: kube-dns } }
