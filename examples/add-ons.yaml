# Add-ons to paste into a zone file: metrics, load balancers, EBS volumes and a dashboard.
# Copy each chart from the `charts/` folder of its project into `charts/` next to the zone file.
resources:
  - name: metrics-server # https://github.com/kubernetes-sigs/metrics-server, v0.9.0
    chart: charts/metrics-server
    namespace: kube-system
  - name: cloud-controller # https://github.com/kubernetes/cloud-provider-aws, v1.36.2
    chart: charts/aws-cloud-controller-manager
    namespace: kube-system
    role: cloud-controller
    values:
      image: { tag: v1.36.2 }
      nodeSelector: null # directors run no pods
      # zonewright manages nodes and routes, so run only the load balancer controller.
      args: [--cloud-provider=aws, --controllers=service-lb-controller]
  - name: ebs-csi # https://github.com/kubernetes-sigs/aws-ebs-csi-driver, v1.63.0
    chart: charts/aws-ebs-csi-driver
    namespace: kube-system
    role: ebs-csi
    values:
      controller:
        k8sTagClusterId: zone03.dev.zonewright.test # the zone's domain; the role can use only volumes with this tag
        replicaCount: 1 # at most one per worker node
  - name: dashboard # copy resources/dashboard.yaml from this folder
    path: resources/dashboard.yaml
    namespace: dashboard
