# The zone that the tests of this folder share: made by the first that asks, taken down with the sandbox.
environment:
  name: dev
  domain: dev.zonewright.test
  index: 0
zone: 5
region: us-east-1
availabilityZones: [us-east-1a, us-east-1b, us-east-1c]
image:
  recipe: ../../examples/images/zone
kubernetes:
  version: 1.34.3
  podCidr: 10.65.0.0/16
  serviceCidr: 10.97.0.0/16
network:
  nat: single
border:
  instanceType: t3.small
  publicPorts: [80, 443]
  sshFrom: [198.18.0.0/15] # where the sandbox's computers are
director:
  instanceType: t3.medium
workers:
  - instanceType: t3.medium
    count: 2
dns:
  ttlSeconds: 5 # who promotes the zone waits as long
