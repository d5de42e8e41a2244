# yaml-language-server: $schema=../schema/zone.schema.json
# A zone is one Kubernetes cluster with its own VPC, DNS names, certificate authorities and machines.
# Try it: zonewright zone plan examples/zone.yaml. All keys: docs/reference/zone-file.md

environment:
  name: dev
  domain: dev.zonewright.test # each zone gets a subdomain, such as zone03.dev.zonewright.test
  index: 0 # 0–127: selects the environment's /19 in 172.16.0.0/12

zone: 3 # 0–15: selects the zone's name and its /23 in the environment's range

region: us-east-1
availabilityZones: [us-east-1a, us-east-1b, us-east-1c]

image:
  recipe: images/zone # baked unless a verified image of this recipe exists; alternatives: id, digest

kubernetes:
  version: 1.34.3 # 1.33 to 1.36; the sandbox can get this one prebuilt
  podCidr: 10.64.0.0/16 # each worker node gets a /24
  serviceCidr: 10.96.0.0/16
  # hardened: false # on by default: audit log, no anonymous access, a limited border; docs/security/model.md

network:
  nat: single # or: per-availability-zone
  # acl: { ingress: [{ action: deny, cidr: 192.0.2.0/24 }] } # for the public subnets; unmatched traffic is allowed

border:
  instanceType: t3.small
  # count: 2 # each border gets its own public IP address
  # loadBalancer: true # stops sending traffic to a failed border within seconds
  publicPorts: [80, 443]
  # Source ranges allowed to connect by SSH, which "zone tunnel" and "service logs" need. This range belongs to the
  # sandbox and is not routed on the internet. On AWS, replace it with the addresses that you connect from.
  sshFrom: [198.18.0.0/15]

director:
  instanceType: t3.medium
  # count: 3 # one per availability zone, so the zone survives the loss of one
  # etcdVolume: { sizeGib: 20, type: io2, iops: 3000 } # a dedicated etcd volume that outlives the machine

workers:
  - instanceType: t3.medium
    count: 2
    labels:
      example.com/pool: general
  # - { instanceType: c6i.xlarge, min: 0, max: 10, groups: [batch] } # scales with demand: docs/zones/pools.md
  # - { instanceType: r6i.large, count: 1, pods: false } # gets a DNS name and is monitored, but runs no pods

backups: # scheduled etcd backups: docs/operate/backups.md
  cron: '30 2 * * *' # or an interval, such as "every: 1h"
  # timeZone: Europe/Berlin # default: UTC
  # keep: { daily: 14, monthly: 12 }

# api: { by: load-balancer, from: [192.0.2.0/24] } # kubectl without a tunnel
# tags: { team: platform } # added to every AWS resource that supports tags

# selfReplace: {} # automatically replace stopped or unresponsive machines: docs/operate/health.md

ingress: {} # publish Kubernetes Ingresses; { classes: [nginx] } also serves that class: docs/services/ingress.md

# https: # serve public names over HTTPS with Let's Encrypt certificates: docs/services/https.md
#   contact: ops@example.com
#   challenge: dns # one wildcard certificate
# signIn: # the OpenID provider for services that require sign-in: docs/services/https.md
#   issuer: https://id.example.com
#   clientId: zone03
#   emailDomains: [example.com]

# router: every-node # also run a router on each worker node: docs/services/routing.md#a-router-on-every-node

dns:
  ttlSeconds: 60
  # privateZone: true # also publish machine names in a Route 53 private hosted zone

# resources: # Kubernetes manifests and Helm charts to install when the zone is created: docs/zones/add-ons.md
#   - { name: web, path: resources/team-web.yaml }

# monitoring: true # Prometheus and Alertmanager on the border: docs/operate/monitoring.md
# alerts: [{ webhook: 'https://alerts.example.com/' }] # receivers of the zone's alerts
