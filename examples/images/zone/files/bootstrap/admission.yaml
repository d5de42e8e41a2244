# A pod with access to its host can become root on the node, so only cluster-admin users and the zone's own components may
# create one. Controllers create pods with their own permissions, so the pod templates of workloads are checked too.
# The rules are those of https://kubernetes.io/docs/concepts/security/pod-security-standards/#baseline that concern root access.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: root-of-nodes.zonewright.dev }
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], resources: [pods], operations: [CREATE, UPDATE] }
      - { apiGroups: [''], apiVersions: [v1], resources: [pods/ephemeralcontainers], operations: [UPDATE] }
      - {
          apiGroups: [''],
          apiVersions: [v1],
          resources: [replicationcontrollers],
          operations: [CREATE, UPDATE],
        }
      - apiGroups: [apps]
        apiVersions: [v1]
        resources: [daemonsets, deployments, replicasets, statefulsets]
        operations: [CREATE, UPDATE]
      - { apiGroups: [batch], apiVersions: [v1], resources: [cronjobs, jobs], operations: [CREATE, UPDATE] }
  matchConditions:
    - name: not-of-the-zone
      expression: >-
        !request.userInfo.groups.exists(group, group in ['system:masters', 'system:nodes',
        'system:serviceaccounts:kube-system', 'zonewright:cluster-admin', 'zonewright:operators'])
        && request.userInfo.username != 'system:kube-controller-manager'
    # Exempts every user and service account that has all permissions in the whole cluster, such as Argo CD's.
    - name: not-cluster-admin
      expression: "!authorizer.group('*').resource('*').check('*').allowed()"
  variables:
    - name: pod
      expression: >-
        object.kind == 'Pod' ? object.spec
        : object.kind == 'CronJob' ? object.spec.jobTemplate.spec.template.spec
        : object.spec.template.spec
    - name: containers
      expression: >-
        variables.pod.containers + variables.pod.?initContainers.orValue([])
        + variables.pod.?ephemeralContainers.orValue([])
  validations:
    - expression: >-
        !(variables.pod.?hostPID.orValue(false) || variables.pod.?hostIPC.orValue(false)
        || variables.pod.?hostNetwork.orValue(false))
      message: only cluster-admin users can start pods with hostPID, hostIPC or hostNetwork
    - expression: '!variables.pod.?volumes.orValue([]).exists(volume, has(volume.hostPath))'
      message: only cluster-admin users can start pods with volumes of type hostPath
    # A hostPort captures that port on every address of the node, including those of the kubelet and the router.
    - expression: variables.containers.all(one, one.?ports.orValue([]).all(port, port.?hostPort.orValue(0) == 0))
      message: only cluster-admin users can start containers with hostPort
    - expression: '!variables.containers.exists(one, one.?securityContext.?privileged.orValue(false))'
      message: only cluster-admin users can start privileged containers
    - expression: >-
        variables.containers.all(one, one.?securityContext.?procMount.orValue('Default') == 'Default'
        && one.?securityContext.?capabilities.?add.orValue([]).all(capability, capability in ['AUDIT_WRITE', 'CHOWN',
        'DAC_OVERRIDE', 'FOWNER', 'FSETID', 'KILL', 'MKNOD', 'NET_BIND_SERVICE', 'SETFCAP', 'SETGID', 'SETPCAP', 'SETUID',
        'SYS_CHROOT']))
      message: only cluster-admin users can add capabilities beyond the default set, or unmask /proc
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: { name: root-of-nodes.zonewright.dev }
spec: { policyName: root-of-nodes.zonewright.dev, validationActions: [Deny] }
---
# Service accounts in kube-system can change the cluster, and so could any user who can create or exec into a pod there.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: system-namespaces.zonewright.dev }
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchExpressions:
        - { key: kubernetes.io/metadata.name, operator: In, values: [kube-system, kube-node-lease] }
    resourceRules:
      - { apiGroups: ['*'], apiVersions: ['*'], resources: ['*/*'], operations: ['*'] }
  matchConditions:
    - { name: editor, expression: "'zonewright:edit' in request.userInfo.groups" }
  validations:
    - {
        expression: 'false',
        message: only cluster-admin users can change objects or exec into pods in system namespaces,
      }
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: { name: system-namespaces.zonewright.dev }
spec: { policyName: system-namespaces.zonewright.dev, validationActions: [Deny] }
