import assert from 'node:assert/strict';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { parse as parseYaml, stringify } from 'yaml';
import { readZoneSpec } from '../../planning/zones/read-spec.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import { ec2Principal, partitionOf } from '../../domain/aws/partitions.ts';
import { zoneDomain, zoneSpecSchema } from '../../domain/zone/spec/spec.ts';
import { zoneName } from '../../domain/zone/spec/zone-names.ts';

const root = join(import.meta.dirname, '../..');
const example = parseYaml(await readFile(join(root, 'examples/zone.yaml'), 'utf8')) as Record<string, never>;

/** The example with changes at paths such as `kubernetes.podCidr` or `workers.0.count`. `undefined` removes a key. */
function changed(changes: Readonly<Record<string, unknown>>): unknown {
  const spec = structuredClone(example) as Record<string, unknown>;
  for (const [path, value] of Object.entries(changes)) {
    const keys = path.split('.');
    const last = keys.pop()!;
    const at = keys.reduce((inner, key) => (inner[key] ??= {}) as Record<string, unknown>, spec);
    if (value === undefined) delete at[last];
    else at[last] = value;
  }
  return spec;
}

function issuesOf(value: unknown): readonly InputIssue[] {
  try {
    parse(zoneSpecSchema, value, 'zone.yaml');
  } catch (error) {
    assert.ok(error instanceof InvalidInput, String(error));
    return error.issues;
  }
  assert.fail('nothing was refused');
}

test('the example is a valid specification, and parsing it twice changes nothing', () => {
  const once = parse(zoneSpecSchema, example, 'examples/zone.yaml');
  assert.deepEqual(parse(zoneSpecSchema, once, 'parsed'), once);
  assert.equal(zoneDomain(once), 'zone03.dev.zonewright.test');
  assert.equal(zoneName(0), 'zone00');
});

for (const [region, partition] of [
  ['us-east-1', 'aws'],
  ['ap-southeast-7', 'aws'],
  ['mx-central-1', 'aws'],
  ['cn-northwest-1', 'aws-cn'],
  ['eusc-de-east-1', 'aws-eusc'],
  ['us-gov-west-1', 'aws-us-gov'],
  ['us-isob-east-1', 'aws-iso-b'],
  ['eu-isoe-west-1', 'aws-iso-e'],
] as const) {
  test(`${region} is a region of ${partition}`, () => {
    const availabilityZones = ['a', 'b', 'c'].map((letter) => `${region}${letter}`);
    assert.equal(parse(zoneSpecSchema, changed({ region, availabilityZones }), 'zone.yaml').region, region);
    assert.equal(partitionOf(region), partition);
    assert.equal(ec2Principal(region).endsWith('.cn'), partition === 'aws-cn');
  });
}

const refused: readonly [name: string, changes: Record<string, unknown>, path: string, expected: RegExp][] = [
  [
    'an unknown key',
    { 'kubernetes.podCIDR': '10.0.0.0/16' },
    'kubernetes.podCIDR',
    /no such key; did you mean "podCidr"\?/,
  ],
  [
    'a misspelt key in a pool',
    { 'workers.0.instanceTyp': 'x' },
    'workers[0].instanceTyp',
    /did you mean "instanceType"\?/,
  ],
  [
    'an unknown key without a near match',
    { color: 'blue' },
    'color',
    /no such key \(is it misspelt\?\); known: environment/,
  ],
  ['no domain', { 'environment.domain': undefined }, 'environment.domain', /a domain, e\.g\./],
  [
    'a domain in capitals',
    { 'environment.domain': 'Prod.Example.com' },
    'environment.domain',
    /in lower case/,
  ],
  [
    'a domain too long for IAM role names',
    { 'environment.domain': `${'a'.repeat(45)}.com` },
    'environment.domain',
    /at most 48/,
  ],
  [
    'an environment index out of range',
    { 'environment.index': 128 },
    'environment.index',
    /^a whole number from 0 to 127$/,
  ],
  ['a negative zone', { zone: -1 }, 'zone', /^a whole number from 0 to 15$/],
  ['a zone out of range', { zone: 16 }, 'zone', /^a whole number from 0 to 15$/],
  ['a zone by name', { zone: 'zone03' }, 'zone', /^a whole number from 0 to 15$/],
  ['a fractional zone', { zone: 1.5 }, 'zone', /^a whole number from 0 to 15$/],
  ['a region in an unknown partition', { region: 'xx-central-1' }, 'region', /an AWS region/],
  ['a city as its region', { region: 'Frankfurt' }, 'region', /an AWS region/],
  [
    'two availability zones',
    { availabilityZones: ['us-east-1a', 'us-east-1b'] },
    'availabilityZones',
    /^3 availability zones$/,
  ],
  [
    'an availability zone of another region',
    { 'availabilityZones.1': 'eu-west-1b' },
    'availabilityZones[1]',
    /of us-east-1: us-east-1a/,
  ],
  ['a local zone', { 'availabilityZones.1': 'us-east-1-bos-1a' }, 'availabilityZones[1]', /of us-east-1/],
  [
    'an availability zone twice',
    { 'availabilityZones.2': 'us-east-1a' },
    'availabilityZones[2]',
    /three different availability zones/,
  ],
  ['no image', { image: {} }, 'image', /exactly one of id, recipe, digest/],
  ['two images', { 'image.id': 'ami-0123456789abcdef0' }, 'image', /exactly one of id, recipe, digest/],
  ['a bad image id', { image: { id: 'debian' } }, 'image.id', /the id of an AMI/],
  ['a short digest', { image: { digest: 'abc' } }, 'image.digest', /64 lower-case hexadecimal digits/],
  [
    'an unknown version',
    { 'kubernetes.version': '1.12.0' },
    'kubernetes.version',
    /any patch of 1\.33 to 1\.36/,
  ],
  [
    'a version with a v',
    { 'kubernetes.version': 'v1.36.3' },
    'kubernetes.version',
    /in three parts without "v"/,
  ],
  [
    'a version that is a number',
    { 'kubernetes.version': 1.36 },
    'kubernetes.version',
    /a version, e\.g\. "1\.36\.3"/,
  ],
  [
    'two resources with the same name',
    { resources: ['a.yaml', 'b.yaml'].map((path) => ({ name: 'web', path })) },
    'resources',
    /unique names/,
  ],
  [
    'an address instead of a range',
    { 'kubernetes.podCidr': '10.64.0.0' },
    'kubernetes.podCidr',
    /an IPv4 range from \/8 to \/24/,
  ],
  [
    'an octet out of range',
    { 'kubernetes.podCidr': '10.300.0.0/16' },
    'kubernetes.podCidr',
    /an IPv4 range from/,
  ],
  ['a range too small', { 'kubernetes.podCidr': '10.64.0.0/25' }, 'kubernetes.podCidr', /from \/8 to \/24/],
  [
    'a range too large',
    { 'kubernetes.serviceCidr': '10.0.0.0/8' },
    'kubernetes.serviceCidr',
    /from \/12 to \/24/,
  ],
  [
    'a range with host bits set',
    { 'kubernetes.podCidr': '10.64.1.0/16' },
    'kubernetes.podCidr',
    /"10\.64\.0\.0\/16", the network address of that range/,
  ],
  [
    'public addresses',
    { 'kubernetes.podCidr': '8.8.0.0/16' },
    'kubernetes.podCidr',
    /a range of private addresses: within 10\.0\.0\.0\/8/,
  ],
  ['an IPv6 range', { 'kubernetes.podCidr': 'fd00::/48' }, 'kubernetes.podCidr', /an IPv4 range/],
  [
    'pods in the VPC',
    { 'kubernetes.podCidr': '172.16.0.0/16' },
    'kubernetes.podCidr',
    /does not overlap the zone's own 172\.16\.6\.0\/23/,
  ],
  [
    'services in the VPC',
    { 'kubernetes.serviceCidr': '172.16.6.0/24' },
    'kubernetes.serviceCidr',
    /does not overlap the zone's own/,
  ],
  [
    'a service range inside the pod range',
    { 'kubernetes.serviceCidr': '10.64.128.0/20' },
    'kubernetes.serviceCidr',
    /does not overlap podCidr 10\.64\.0\.0\/16/,
  ],
  [
    'an unknown NAT mode',
    { 'network.nat': 'double' },
    'network.nat',
    /^"single", "per-availability-zone" or "none"$/,
  ],
  ['IPv6', { 'network.ipv6': true }, 'network.ipv6', /IPv6 is not supported yet/],
  [
    'a spot director',
    { 'director.spot': { maxPrice: 1 } },
    'director.spot',
    /only worker nodes can be spot instances.*quorum/,
  ],
  ['two directors', { 'director.count': 2 }, 'director.count', /^1, 3 or 5$/],
  ['too many borders', { 'border.count': 31 }, 'border.count', /from 1 to 30/],
  ['no border', { border: undefined }, 'border', /keys and values/],
  ['no workers', { workers: [] }, 'workers', /at least one pool/],
  ['a negative count', { 'workers.0.count': -1 }, 'workers[0].count', /from 0 to 990/],
  [
    'more workers than addresses',
    { workers: [65, 65].map((count) => ({ instanceType: 'm6i.large', count })) },
    'workers',
    /at most 129 worker nodes in total, not 130/,
  ],
  [
    'more workers than pod ranges',
    { 'kubernetes.podCidr': '10.64.0.0/24', 'workers.0.count': 2 },
    'kubernetes.podCidr',
    /a \/24 for each of 2 worker nodes; this range has room for 1/,
  ],
  [
    'a malformed instance type',
    { 'workers.0.instanceType': 'large' },
    'workers[0].instanceType',
    /an instance type/,
  ],
  ['a port out of range', { 'border.publicPorts': [80, 70_000] }, 'border.publicPorts[1]', /from 1 to 65535/],
  [
    'an ssh source that is one address',
    { 'border.sshFrom': ['192.0.2.1'] },
    'border.sshFrom[0]',
    /an IPv4 range/,
  ],
  [
    'an ssh source with host bits set',
    { 'border.sshFrom': ['192.0.2.1/24'] },
    'border.sshFrom[0]',
    /"192\.0\.2\.0\/24"/,
  ],
  [
    'a reserved label',
    { labels: { 'node-role.kubernetes.io/control-plane': '' } },
    'labels.node-role.kubernetes.io/control-plane',
    /outside the reserved prefixes kubernetes\.io/,
  ],
  [
    'a label value with spaces',
    { 'workers.0.labels': { team: 'a b' } },
    'workers[0].labels.team',
    /the value of a Kubernetes label/,
  ],
  ['a TTL of zero', { 'dns.ttlSeconds': 0 }, 'dns.ttlSeconds', /from 1 to 86400/],
  [
    'a wildcard as a forwarding domain',
    { 'dns.forwarding': { deny: ['*.example.com'] } },
    'dns.forwarding.deny[0]',
    /a domain in lower case/,
  ],
  [
    'a forwarding domain that is both allowed and denied',
    { 'dns.forwarding': { allow: ['example.com'], deny: ['example.com'] } },
    'dns.forwarding',
    /no domain both in "allow" and in "deny"/,
  ],
  [
    "the zone's internal domain in the forwarding rules",
    { 'dns.forwarding': { deny: ['zone.local'] } },
    'dns.forwarding',
    /only external domains: "zone\.local"/,
  ],
  ['an unknown delegation', { 'dns.delegation': 'auto' }, 'dns.delegation', /"automatic" or "manual"/],
];

for (const [name, changes, path, expected] of refused) {
  test(`a specification with ${name} is refused at ${path}`, () => {
    const issues = issuesOf(changed(changes));
    const issue = issues.find((each) => each.path === path);
    assert.ok(issue, `no issue at ${path}: ${JSON.stringify(issues)}`);
    assert.match(issue.expected, expected);
  });
}

for (const changes of [
  { 'network.ipv6': false, 'workers.0.spot': false },
  { network: undefined, dns: undefined, labels: undefined },
  { image: { digest: 'a'.repeat(64) } },
  { 'border.sshFrom': ['0.0.0.0/0', '192.0.2.7/32'] },
  { 'kubernetes.podCidr': '100.64.0.0/10', 'kubernetes.serviceCidr': '172.17.0.0/16' },
  { labels: { 'example.com/team': 'a', plain: '' } },
]) {
  test(`a specification with ${JSON.stringify(changes)} is accepted`, () => {
    assert.ok(parse(zoneSpecSchema, changed(changes), 'zone.yaml'));
  });
}

let folder = '';
before(async () => {
  folder = await mkdtemp(join(tmpdir(), 'zone-spec-'));
  await mkdir(join(folder, 'images/zone'), { recursive: true });
});
after(() => rm(folder, { recursive: true, force: true }));

const written = async (text: string): Promise<string> => {
  const path = join(folder, 'zone.yaml');
  await writeFile(path, text);
  return path;
};

test('readZoneSpec() finds the recipe beside the file', async () => {
  await writeFile(join(folder, 'images/zone/recipe.yaml'), 'name: zone\n');
  const { spec, recipeFolder } = await readZoneSpec(await written(stringify(example)));
  assert.equal(spec.zone, 3);
  assert.equal(recipeFolder, join(folder, 'images/zone'));
});

test('readZoneSpec() reads JSON, and needs no recipe if the image has an id', async () => {
  const path = await written(JSON.stringify(changed({ image: { id: 'ami-0123456789abcdef0' } })));
  assert.equal((await readZoneSpec(path)).recipeFolder, undefined);
});

for (const [name, text, message] of [
  ['bad YAML', 'zone: [1', /zone\.yaml\n {2}line 1: "zone: \[1" — expected YAML/],
  ['a key twice', 'zone: 1\nzone: 2\n', /line 2: "zone: 2" — expected each key once/],
  ['an empty file', '', /\(whole\): null — expected keys and values/],
  [
    'a missing recipe',
    stringify(changed({ 'image.recipe': 'nowhere' })),
    /image\.recipe: "nowhere" — expected a folder with a recipe\.yaml/,
  ],
] as const) {
  test(`readZoneSpec() refuses ${name}`, async () => {
    const path = await written(text);
    await assert.rejects(
      readZoneSpec(path),
      (error) => error instanceof InvalidInput && message.test(error.message),
    );
  });
}

test('readZoneSpec() refuses a missing file and a folder', async () => {
  await assert.rejects(readZoneSpec(join(folder, 'none.yaml')), /none\.yaml" — expected a file that exists/);
  await assert.rejects(readZoneSpec(folder), /a file, not a folder/);
});
