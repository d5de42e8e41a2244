# yaml-language-server: $schema=../schema/zone.schema.json
# A zone: one Kubernetes cluster with its own network, names, authorities and machines.
# Try it: zonewright zone plan examples/zone.yaml. What else it may say: docs/zone-file.md

environment:
  name: dev
  domain: dev.zonewright.test # zones are its subdomains: zone03.dev.zonewright.test
  index: 0 # 0–127: decides the environment's /19 of 172.16.0.0/12

zone: 3 # 0–15: decides the zone's name and its /23 of the environment's range

region: us-east-1
availabilityZones: [us-east-1a, us-east-1b, us-east-1c]

image:
  recipe: images/zone # baked when no verified image of this content exists; or: id, digest

kubernetes:
  version: 1.34.3 # 1.33 to 1.36; the sandbox can get this one prebuilt
  podCidr: 10.64.0.0/16 # a /24 for each worker
  serviceCidr: 10.96.0.0/16

network:
  nat: single # or: per-availability-zone
  # acl: { ingress: [{ action: deny, cidr: 192.0.2.0/24 }] } # of the public subnets; what no entry matches may pass

border:
  instanceType: t3.small
  # count: 2 # each with an address of its own
  # loadBalancer: true # passes a dead one by within seconds
  publicPorts: [80, 443]
  # Who may connect by SSH, which "zone tunnel" and "service logs" need. This range is the sandbox's host and is not
  # routed on the internet: on AWS, replace it with the addresses that you connect from.
  sshFrom: [198.18.0.0/15]

director:
  instanceType: t3.medium
  # count: 3 # one in each availability zone: the loss of one is no more than that
  # etcdVolume: { sizeGib: 20, type: io2, iops: 3000 } # for etcd alone; outlives the machine: docs/operations/node-replace.md

workers:
  - instanceType: t3.medium
    count: 2
    labels:
      example.com/pool: general
  # - { instanceType: r6i.large, count: 1, pods: false } # named and watched, and given no pods

# api: { by: load-balancer, from: [192.0.2.0/24] } # kubectl without a tunnel
# tags: { team: platform } # on all that can bear them

# selfReplace: {} # machines that are off or silent are replaced without asking: docs/watch.md

# https: # public names by HTTPS, with certificates from Let's Encrypt: docs/https.md
#   contact: ops@example.com
#   challenge: dns # one certificate for all names
# signIn: # for services that only people reach whom an OpenID provider knows: docs/https.md
#   issuer: https://id.example.com
#   clientId: zone03
#   emailDomains: [example.com]

# router: every-node # on workers, too, for what runs there: docs/services.md#a-router-on-every-node

dns:
  ttlSeconds: 60
  # privateZone: true # the resolver of the VPC knows the names of machines, too

# resources: # manifests of what runs from the start: docs/operations/create-zone.md
#   - { name: web, path: resources/team-web.yaml }

# monitoring: true # Prometheus and Alertmanager on the border: docs/monitoring.md
# alerts: [{ webhook: 'https://alerts.example.com/' }] # who is told of its alerts
