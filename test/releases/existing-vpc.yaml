# More optional keys of a zone file, for the samples of a release. Some of them conflict with those of zone-settings.yaml.
network:
  cidr: 10.20.8.0/23
  vpc:
    id: vpc-0123456789abcdef0
    internetGateway: igw-0123456789abcdef0
    outbound: nat-0123456789abcdef0
    spareCidr: 10.20.10.0/23
  egress: [{ cidr: 10.20.1.0/24, port: 5432 }]
dns: { public: false }
workers:
  - { instanceType: m5.large, instanceTypes: [m5a.large], min: 1, max: 4, scaleDownAfterSeconds: 600 }
  - { instanceType: c5.large, min: 0, max: 20, spot: true }
