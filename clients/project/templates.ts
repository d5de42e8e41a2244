/** The text of the files that `zonewright init` writes. They are templates, not serialized objects, because they carry comments. */
import { dirname, join, relative } from 'node:path';
import { pathToFileURL } from 'node:url';
import { stringify } from 'yaml';
import { CODE_ROOT } from '../../bin/installation.ts';
import { dataFolder } from '../serve/data-folder.ts';
import type { ProjectSettings, ZoneSettings } from './settings.ts';
import { isLoopbackAddress, splitHostPort } from '../../domain/network/host-port.ts';

/** The zone number in a new project's zone file. It differs from the demo's, so that both can run in one sandbox. */
export const STARTER_ZONE_NUMBER = 1;
export const STARTER_SERVICE_NAME = 'hello';

/** Formats a string as a YAML scalar, quoting it if YAML would otherwise read another type, as for `1.10`. */
const scalar = (value: string): string => stringify(value, { lineWidth: 0 }).trimEnd();
const list = (values: readonly string[]): string => `[${values.map(scalar).join(', ')}]`;

/**
 * Prepends the comment that tells an editor which of the installed JSON Schemas to use. If zonewright is installed
 * inside the project, the path is relative, so that it works in every clone.
 */
export function withSchemaLine(kind: 'context' | 'services' | 'zone', file: string, text: string): string {
  const schema = join(CODE_ROOT, 'schema', `${kind}.schema.json`);
  const inside = relative(dirname(file), schema);
  const location = /^\w[\w@./-]*$/.test(inside) ? `./${inside}` : pathToFileURL(schema).href;
  return `# yaml-language-server: $schema=${location}\n${text}`;
}

/** The paths of the zone proxy's own CA and certificate in a new context. */
export const ownCaFiles = (
  name: string,
): Record<'certFile' | 'keyFile' | 'caFile' | 'caKeyFile', string> => ({
  certFile: join(dataFolder(name), 'zone-proxy.crt'),
  keyFile: join(dataFolder(name), 'zone-proxy.key'),
  caFile: join(dataFolder(name), 'zone-proxy-ca.crt'),
  caKeyFile: join(dataFolder(name), 'zone-proxy-ca.key'),
});

function temporalLines({ embedded, temporal }: ProjectSettings): string {
  if (embedded)
    return `embedded: true # "zonewright serve" runs Temporal, for this machine only
  # ui: http://localhost:8233 # also serve the Temporal UI`;
  return `${isLoopbackAddress(temporal) ? '# ' : ''}tls: {} # required for a server on another machine; takes caFile, certFile, keyFile
  # ui: https://temporal.example.com # for links to operations`;
}

function certificateLines({ embedded, name }: ProjectSettings): string {
  if (!embedded)
    return `certFile: /etc/zonewright/zone-proxy.crt # a certificate for the name in "address"
  keyFile: /etc/zonewright/zone-proxy.key
  # caFile: /etc/zonewright/ca.crt # if a private CA issued the certificate`;
  return [
    '# The proxy issues and renews its certificate with its own CA, which the zones trust. Back up the CA.',
    ...Object.entries(ownCaFiles(name)).map(([key, path]) => `${key}: ${scalar(path)}`),
  ].join('\n  ');
}

export function renderContextFile(settings: ProjectSettings): string {
  const { name, domain, region, bucket, profile, temporal, namespace, zoneProxy } = settings;
  const aboutAddress = settings.selfHosted
    ? 'must resolve to the proxy and be reachable from AWS'
    : '"zonewright control-plane up" replaces it; if you run "serve" yourself, AWS must reach it here';
  return `# How the zonewright CLI and its Temporal workers reach this environment. Both read this file.

temporal:
  address: ${scalar(temporal)}
  namespace: ${scalar(namespace)}
  ${temporalLines(settings)}

aws:
  region: ${scalar(region)}
  ${profile === undefined ? '# profile: my-profile # default: the credential chain of the AWS SDK' : `profile: ${scalar(profile)}`}

store:
  bucket: ${scalar(bucket)} # zone state and backups; "zonewright control-plane up" or "aws setup" creates it

environment:
  name: ${scalar(name)}
  domain: ${scalar(domain)}${settings.publicDomain ? '' : '\n  publicDomain: false # the domain is only a name, and the account has no hosted zone'}

# Where the control plane of "zonewright control-plane up" sends alarms, failures and open questions.
${settings.email === undefined ? '# alerts: { email: ops@example.com }' : `alerts:\n  email: ${scalar(settings.email)}`}

# The border (edge node) of each zone reaches Temporal through the zone proxy, which "zonewright serve" runs.
zoneProxy:
  address: ${scalar(zoneProxy)} # ${aboutAddress}
  listen: 0.0.0.0:${splitHostPort(zoneProxy).port}
  checkReachability: true # false if only borders can reach the address
  ${certificateLines(settings)}

# Who may use "zone tunnel", "zone ssh" and "service logs". The ARN is what "aws sts get-caller-identity" prints.
# people:
#   alice: { aws: 'arn:aws:iam::123456789012:user/alice', may: cluster-admin }
`;
}

const STANDARD_NODES = `director: # control-plane nodes
  instanceType: t3.medium
  etcdVolume: { sizeGib: 20 } # outlives the instance
  count: 1 # 3 survive the loss of an availability zone

workers:
  - name: general
    instanceType: t3.medium
    count: 2`;

const SMALL_NODES = `director: # control-plane nodes
  instanceType: t3.small # take t3.medium before you install operators or large add-ons
  rootVolume: { sizeGib: 16 }
  etcdVolume: { sizeGib: 20 } # outlives the instance
  count: 1 # 3 survive the loss of an availability zone

workers:
  - name: general
    instanceType: t3.small # leaves about 1 GiB of memory for your pods
    rootVolume: { sizeGib: 20 }
    count: 1 # with 2, services survive the loss of a node`;

export const LETS_ENCRYPT_TERMS_URL = 'https://letsencrypt.org/repository/';

const httpsSection = (contact: string): string => `
# Creating the zone accepts the Subscriber Agreement of Let's Encrypt: ${LETS_ENCRYPT_TERMS_URL}
# The host names of public services appear in certificate transparency logs. Without this section, the zone serves only HTTP.
https:
  contact: ${scalar(contact)} # sent to Let's Encrypt
`;

const NO_DOMAIN_SECTION = `
dns:
  public: false # no public names, HTTPS or promotion: clients use the address of the border
`;

function networkLines({ small, vpc, cidr, internetGateway, outbound }: ZoneSettings): string[] {
  const nat = small
    ? 'nat: none # each machine has a public address, and only the border has open ports; or: single'
    : 'nat: single # or: per-availability-zone, none';
  if (vpc === undefined) return [nat];
  return [
    `cidr: ${cidr} # the zone's subnets take this range, instead of the /23 that "zone" selects`,
    'vpc:',
    `  id: ${vpc}`,
    `  internetGateway: ${internetGateway}`,
    '  # spareCidr: a second free range, for drills and "zone upgrade --image"',
    outbound === undefined ? nat : `  outbound: ${outbound}`,
  ];
}

export function renderZoneFile(settings: ZoneSettings): string {
  const { name, domain, region, availabilityZones, kubernetesVersion, sshFrom, small, contact } = settings;
  const ssh = sshFrom.length > 0 ? `sshFrom: ${list(sshFrom)}` : '# sshFrom: [192.0.2.0/24]';
  return `# A zone: one Kubernetes cluster with its own network, DNS names, certificate authorities and machines.
# "zonewright zone plan zone.yaml" shows what it creates and what that costs.

environment:
  name: ${scalar(name)}
  domain: ${scalar(domain)} # each zone gets a subdomain
  index: 0 # 0 to 127: selects the environment's /19 in 172.16.0.0/12

zone: ${STARTER_ZONE_NUMBER} # 0 to 15: selects the zone's name and its /23 in that range

region: ${scalar(region)}
availabilityZones: ${list(availabilityZones)}

image:
  recipe: builtin:zone # or a folder whose recipe.yaml says "extends: builtin:zone"

kubernetes:
  version: ${kubernetesVersion}
  podCidr: 10.64.0.0/16 # a /24 for each worker node
  serviceCidr: 10.96.0.0/16

network:
  ${networkLines(settings).join('\n  ')}
  egress: # what pods may connect to; without this key, only ports 80 and 443 and NTP
    - cidr: 0.0.0.0/0 # or, for example: { cidr: 10.20.0.0/16, port: 5432 }
${contact === undefined ? '' : httpsSection(contact)}${settings.publicDomain ? '' : NO_DOMAIN_SECTION}
ingress: {} # publish Kubernetes Ingresses on the internet; { classes: [nginx] } also serves that class

border: # edge nodes
  instanceType: t3.small
  publicPorts: [80, 443]
  ${ssh} # who may connect by SSH; "zone tunnel" and "service logs" need it

${small ? SMALL_NODES : STANDARD_NODES}

selfReplace: {} # restart or replace a machine that fails or that EC2 retires; asks before it deletes data

backups: # scheduled etcd backups
  every: 1h # or "cron", with an optional "timeZone"
  keep: { last: 3, hourly: 24, daily: 7, weekly: 4 } # "monthly" is also available
`;
}

export const STARTER_SERVICES_YAML = `# The services that run in a zone. "zonewright service apply" starts them and rolls out changes.
${STARTER_SERVICE_NAME}:
  num_instances: 2
  min_available: 1 # instances that stay up while a node is drained
  one_per_node: false # true: never two instances on one worker node
  public_endpoints:
    - name: ${STARTER_SERVICE_NAME} # the border routes requests for ${STARTER_SERVICE_NAME}.<any domain> to it
      port: 8080
      scheme: http
  health:
    path: /
  containers:
    - name: web
      image: zonewright.dev/busybox:1 # part of the built-in machine image; replace it with your own
      port: 8080
      args:
        - sh
        - -c
        - |
          mkdir -p /tmp/www
          hostname | sed 's/^/Hello from /' > /tmp/www/index.html
          echo 'listening on port 8080'
          trap exit TERM
          httpd -f -p 8080 -h /tmp/www &
          wait
`;

/** Continues the starter service in a project without a public domain. */
export const DEFAULT_SERVICE_YAML = `  router:
    default: true # also gets the requests that name no service, such as http://<address of the border>/
`;
