# The zone that this folder's tests share. The first test that needs it creates it, and it is deleted with the sandbox.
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
  sshFrom: [198.18.0.0/15] # the sandbox host's address range
director:
  instanceType: t3.medium
workers:
  - instanceType: t3.medium
    count: 2
dns:
  ttlSeconds: 5 # "zone promote" waits this long
