# Grants kubelet access to the API server, and gives users the role of the group in their certificate.
# The join agent writes the roles of the zone's Temporal worker, because they depend on the zone file.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: zonewright:apiservers
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: system:kubelet-api-admin
subjects:
  - apiGroup: rbac.authorization.k8s.io
    kind: Group
    name: zonewright:apiservers
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: zonewright:people:cluster-admin }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin }
subjects: [{ apiGroup: rbac.authorization.k8s.io, kind: Group, name: zonewright:cluster-admin }]
---
# Zones from earlier releases bind "zonewright:people:edit" to another role. A roleRef is immutable, so this binding has a new name.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: zonewright:people:editors }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: zonewright:edit }
subjects: [{ apiGroup: rbac.authorization.k8s.io, kind: Group, name: zonewright:edit }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: zonewright:people:view }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view }
subjects:
  - { apiGroup: rbac.authorization.k8s.io, kind: Group, name: zonewright:view }
  - { apiGroup: rbac.authorization.k8s.io, kind: Group, name: zonewright:edit }
---
# The built-in "edit" role without impersonation. Bound cluster-wide, the built-in role could impersonate the service accounts
# in kube-system, which can change the cluster.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: zonewright:edit }
rules:
  - apiGroups: ['']
    resources: [pods/attach, pods/exec, pods/portforward, pods/proxy, secrets, services/proxy]
    verbs: &all [get, list, watch, create, delete, deletecollection, patch, update]
  - apiGroups: ['']
    resources:
      - configmaps
      - persistentvolumeclaims
      - pods
      - replicationcontrollers
      - replicationcontrollers/scale
      - serviceaccounts
      - services
    verbs: &write [create, delete, deletecollection, patch, update]
  - { apiGroups: [''], resources: [pods/eviction, serviceaccounts/token], verbs: [create] }
  - { apiGroups: ['', events.k8s.io], resources: [events], verbs: *write }
  - apiGroups: [apps]
    resources:
      - daemonsets
      - deployments
      - deployments/scale
      - replicasets
      - replicasets/scale
      - statefulsets
      - statefulsets/scale
    verbs: *write
  - { apiGroups: [autoscaling], resources: [horizontalpodautoscalers], verbs: *write }
  - { apiGroups: [batch], resources: [cronjobs, jobs], verbs: *write }
  - { apiGroups: [policy], resources: [poddisruptionbudgets], verbs: *write }
  - { apiGroups: [networking.k8s.io], resources: [ingresses, networkpolicies], verbs: *write }
  - { apiGroups: [coordination.k8s.io], resources: [leases], verbs: *all }
  - { apiGroups: [resource.k8s.io], resources: [resourceclaims, resourceclaimtemplates], verbs: *write }
