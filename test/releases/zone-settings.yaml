# The optional keys of a zone file, for the samples of a release. The required keys come from the tests' minimal zone.
kubernetes:
  version: 1.36.3
  podCidr: 10.64.0.0/16
  serviceCidr: 10.96.0.0/16
  apiServer: { event-ttl: 6h, enable-admission-plugins: [ExtendedResourceToleration] }
network:
  cidr: 10.0.0.0/20
  acl:
    ingress: [{ action: deny, cidr: 198.51.100.0/24, protocol: tcp, ports: [22, 22] }]
  egress: [{ cidr: 10.20.0.0/16, protocol: udp, port: 9092-9094 }]
  routes:
    - { cidr: 10.20.0.0/16, transitGateway: tgw-0123456789abcdef0 }
    - { cidr: 10.30.0.0/16, peerVpc: vpc-0123456789abcdef0, peerRouteTables: [rtb-0123456789abcdef0] }
  securityGroups:
    database:
      ingress: [{ cidr: 10.30.0.0/16, protocol: tcp, port: 5432 }]
border:
  instanceType: t3.small
  count: 2
  loadBalancer: true
  rootVolume: { sizeGib: 20, type: gp3, iops: 4000, throughput: 250, kmsKey: alias/disks }
director:
  instanceType: m5.large
  count: 3
  tenancy: dedicated
  etcdVolume: { sizeGib: 20 }
  etcdQuotaGib: 4
api: { by: load-balancer, from: [203.0.113.0/24] }
workers:
  - instanceType: m5.large
    count: 2
    availabilityZones: [us-east-1a, us-east-1b]
    securityGroups: [database]
    dataVolume: { sizeGib: 50 }
    spot: { instanceTypes: [m5a.large], onDemandFallback: false }
selfReplace: { afterSeconds: 120, most: 2, window: 'Sat,Sun 02:00-06:00 Europe/Berlin' }
backups:
  cron: 30 2 * * *
  timeZone: Europe/Berlin
  keep: { last: 5, hourly: 12, daily: 14, weekly: 8, monthly: 6 }
  drill: { every: 7d, into: 9 }
certificates: { lifetimeMinutes: 43200 }
dns:
  privateZone: true
  forwarding: { deny: [ads.example.com] }
https: { contact: platform@example.com, challenge: dns, hstsSeconds: 60 }
signIn:
  issuer: https://login.example.com
  clientId: zone
  emailDomains: [example.com]
  apiServer: { groups: { platform: cluster-admin } }
awsRoles: true
containerImages: { from: [registry.example.com/], digests: true }
hostVolumes: [/srv]
monitoring: true
router: every-node
alerts: [{ webhook: https://alerts.example.com/hook, severity: page }]
tags: { team: platform }
