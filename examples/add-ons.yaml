# To be added to a zone's file: network policies, metrics, load balancers and volumes for pods, and a dashboard.
# Each chart is the folder of that name in `charts/` of its project, copied beside the zone's file.
resources:
  - name: policies # https://github.com/kubernetes-sigs/kube-network-policies, v0.8.0
    chart: charts/kube-network-policies
    namespace: kube-system
    values:
      image: { tag: v0.8.0 }
      adminNetworkPolicy: false
  - name: metrics-server # https://github.com/kubernetes-sigs/metrics-server, v0.9.0
    chart: charts/metrics-server
    namespace: kube-system
  - name: cloud-controller # https://github.com/kubernetes/cloud-provider-aws, v1.36.2
    chart: charts/aws-cloud-controller-manager
    namespace: kube-system
    role: cloud-controller
    values:
      image: { tag: v1.36.2 }
      nodeSelector: null # directors carry no pods
      # Nodes and routes are zonewright's.
      args: [--cloud-provider=aws, --controllers=service-lb-controller]
  - name: ebs-csi # https://github.com/kubernetes-sigs/aws-ebs-csi-driver, v1.63.0
    chart: charts/aws-ebs-csi-driver
    namespace: kube-system
    role: ebs-csi
    values:
      controller:
        k8sTagClusterId: zone03.dev.zonewright.test # the zone's domain: its role opens only what bears that tag
        replicaCount: 1 # at most one on each worker
  - name: dashboard # copied from beside this file
    path: resources/dashboard.yaml
    namespace: dashboard
