/** Common ways to write values in input files, parsed by the same readers that the commands use. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, suite, test } from 'node:test';
import { z } from 'zod';
import { readNotificationReceivers } from '../../clients/notify/settings.ts';
import { readPrices } from '../../planning/account/prices.ts';
import { readRecipe } from '../../planning/recipes/read-recipe.ts';
import { readPkiCatalogs } from '../../planning/services/read-catalogs.ts';
import { readServices } from '../../planning/services/read-services.ts';
import { readSlackPolicy } from '../../clients/slack/policy.ts';
import { readZoneSpec } from '../../planning/zones/read-spec.ts';
import { contextNames, loadContext } from '../../connections/contexts.ts';
import { withWarningsSentTo } from '../../connections/warnings.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { parseYaml } from '../../domain/input/yaml.ts';
import { diffTags } from '../../domain/zone/spec/tags.ts';
import { jsonSchemas } from '../../schema/schemas.ts';
import { runInProcess } from '../clients/cli/in-process.ts';
import { existingZoneSpecSchema } from '../../domain/zone/spec/spec.ts';

const home = mkdtempSync(join(tmpdir(), 'written-forms-'));
after(() => rmSync(home, { recursive: true }));
process.env['ZONEWRIGHT_HOME'] = home;
process.env['ZONEWRIGHT_SANDBOX_HOME'] = join(home, 'no-sandbox');
mkdirSync(join(home, 'contexts'));

function file(text: string, name = 'file.yaml'): string {
  writeFileSync(join(home, name), text);
  return join(home, name);
}

type Lines = Readonly<Record<string, string>>;
const linesOf = (lines: Lines, indent = ''): string =>
  Object.entries(lines)
    .map(([key, value]) => `${indent}${key}: ${value}\n`)
    .join('');

const zoneText = (lines: Lines): string =>
  linesOf({
    environment: '{ name: dev, domain: dev.example.com, index: 0 }',
    zone: '3',
    region: 'us-east-1',
    availabilityZones: '[us-east-1a, us-east-1b, us-east-1c]',
    image: '{ id: ami-0123456789abcdef0 }',
    kubernetes: '{ version: 1.36.3, podCidr: 10.64.0.0/16, serviceCidr: 10.96.0.0/16 }',
    border: '{ instanceType: t3.small }',
    director: '{ instanceType: t3.medium }',
    workers: '[{ instanceType: t3.medium, count: 2 }]',
    ...lines,
  });
const zone = async (lines: Lines) => (await readZoneSpec(file(zoneText(lines)))).spec;

const kubernetes = (more) => ({
  kubernetes: `{ version: 1.36.3, podCidr: 10.64.0.0/16, serviceCidr: 10.96.0.0/16, ${more} }`,
});
const secondPool = (more) => ({
  workers: `[{ instanceType: t3.medium, count: 2 }, { instanceType: t3.large, count: 1, ${more} }]`,
});
const egress = (...rules) => ({
  network: `{ egress: [${rules.map((rule) => `{ cidr: 10.20.0.0/16, ${rule} }`).join()}] }`,
});

const serviceText = (lines: Lines, container: Lines = {}): string =>
  `web:\n${linesOf(lines, '  ')}  containers:\n    - name: app\n${linesOf({ image: 'a:1', port: '80', ...container }, '      ')}`;
const service = async (lines: Lines, container: Lines = {}) =>
  (await readServices(file(serviceText(lines, container))))['web'];

function context(lines: Lines) {
  const text = linesOf({
    temporal: '{ address: "localhost:7233", namespace: dev }',
    aws: '{ region: us-east-1 }',
    store: '{ bucket: zones }',
    environment: '{ name: prod, domain: example.com }',
    ...lines,
  });
  file(text, 'contexts/prod.yml');
  return loadContext('prod');
}

const receivers = (zones: string) =>
  readNotificationReceivers(file(`receivers:\n  pager: { command: [sleep, 0.50], zones: ${zones} }`));

const refused = (read: () => unknown, message: RegExp): Promise<void> =>
  assert.rejects(
    async () => read(),
    (error) => {
      assert.ok(error instanceof InvalidInput, String(error));
      assert.match(error.message, message);
      return true;
    },
  );

suite('where text is expected, a plain scalar keeps its source text', () => {
  const TEXTS = [
    '0022',
    '2.0',
    '1.10',
    '012345678901',
    '+4915112345678',
    '1234e05',
    '0x1F',
    '0o17',
    '-0',
    '.inf',
    '.NaN',
    'True',
    'false',
    '12345678901234567890123',
    '8080',
  ];

  test('in environment and args', async () => {
    const environment = Object.fromEntries(TEXTS.map((text, at) => [`V${at}`, text]));
    const read = await service(
      {},
      { args: `[${TEXTS.join(', ')}]`, environment: `\n${linesOf(environment, '        ')}` },
    );
    assert.deepEqual(read?.containers[0]?.environment, environment);
    assert.deepEqual(read.containers[0].args, TEXTS);
  });

  test('through an alias that is a number in one place and text in another', async () => {
    const read = await service({}, { port: '&port 0080', environment: '{ <<: { A: 1.0 }, PORT: *port }' });
    assert.equal(read?.containers[0]?.port, 80);
    assert.deepEqual(read.containers[0].environment, { A: '1.0', PORT: '0080' });
  });

  test('in tags and labels, but not in the values of a chart', async () => {
    const read = await zone({
      tags: '{ cost-center: 04711, 007: 1.50 }',
      labels: '{ gpu: true }',
      resources: '[{ name: a, chart: ./a, values: { count: 3, text: "3", off: false, unset: null } }]',
    });
    assert.deepEqual([read.tags, read.labels], [{ 'cost-center': '04711', '007': '1.50' }, { gpu: 'true' }]);
    assert.deepEqual(read.resources?.[0]?.values, { count: 3, text: '3', off: false, unset: null });
  });

  test('in a recipe, a receiver, a context and a PKI catalog', async () => {
    file(
      'name: a\ninstanceType: t3.small\npackages:\nfiles: [{ path: recipe.yaml, to: /a, mode: 0640 }]\ntest: { commands: [{ run: true, expect: 1.10 }] }',
      'recipe.yaml',
    );
    const { recipe } = await readRecipe(home, { toolNames: undefined });
    assert.deepEqual(
      [recipe.files[0]?.mode, recipe.test.commands],
      ['0640', [{ run: 'true', expect: '1.10' }]],
    );
    assert.deepEqual((await receivers('[zone03]'))[0]?.command, ['sleep', '0.50']);
    assert.equal(
      context({ aws: '{ region: us-east-1, profile: 012345678901 }' }).aws.profile,
      '012345678901',
    );
    const catalog =
      'schema: other\n---\nschema: promenade/PKICatalog/v1\ndata:\n  certificate_authorities:\n  keypairs: [{ name: 007 }]\n---\n';
    assert.deepEqual(
      (await readPkiCatalogs(file(catalog))).map(({ document }) => document),
      ['007'],
    );
  });

  test('a number in JSON input is still accepted', () => {
    const read = servicesSchema.parse({
      web: { containers: [{ name: 'a', image: 'a:1', port: 80, environment: { A: 22 } }] },
    });
    assert.deepEqual(read['web']?.containers[0]?.environment, { A: '22' });
  });
});

const ZONE_FORMS: readonly (readonly [written: Lines, strict: Lines])[] = [
  [{ zone: 'zone03' }, {}],
  [{ zone: '"3"' }, {}],
  [{ border: '{ instanceType: t3.small, loadBalancer: false, ephemeral: false, tenancy: false }' }, {}],
  [{ https: 'false', selfReplace: 'false', api: 'false', signIn: 'false', hosts: 'false' }, {}],
  [{ dns: '\n  # ttlSeconds: 60', network: '', labels: '', tags: '~', alerts: '' }, {}],
  [
    { director: '{ instanceType: t3.medium, count: "3" }' },
    { director: '{ instanceType: t3.medium, count: 3 }' },
  ],
  [{ monitoring: '"true"' }, { monitoring: 'true' }],
  [
    secondPool('taints: [dedicated=batch:NoSchedule, gpu:NoExecute]'),
    secondPool(
      'taints: [{ key: dedicated, value: batch, effect: NoSchedule }, { key: gpu, effect: NoExecute }]',
    ),
  ],
  [
    egress('protocol: UDP, port: [53, 90-94]'),
    egress('protocol: udp, port: 53', 'protocol: udp, port: 90-94'),
  ],
  [
    kubernetes('kubelet: { maxPods: "60", kubeReserved: { cpu: 1 } }, apiServer: { profiling: "true" }'),
    kubernetes('kubelet: { maxPods: 60, kubeReserved: { cpu: "1" } }, apiServer: { profiling: true }'),
  ],
  [
    { tags: '{ a: 4711 }', labels: '{ gpu: true }' },
    { tags: '{ a: "4711" }', labels: '{ gpu: "true" }' },
  ],
];

suite('a lenient form means the same as the strict form', () => {
  const editor = z.fromJSONSchema(jsonSchemas()['zone'] as z.core.JSONSchema.JSONSchema);
  for (const [written, strict] of ZONE_FORMS)
    test(`${JSON.stringify(written)}, which the editor schema also accepts`, async () => {
      assert.deepEqual(await zone(written), await zone(strict));
      assert.equal(editor.safeParse(parseYaml(zoneText(written), 'zone')).error, undefined);
    });

  test('the editor schema still refuses invalid values', () => {
    for (const lines of [
      { dns: 'false' },
      { https: 'true' },
      { zone: 'three' },
      { region: '1' },
      { hosts: '{ cidr: 10.0.0.0/8, proxy: { uri: a } }' },
    ])
      assert.equal(
        editor.safeParse(parseYaml(zoneText(lines), 'zone')).success,
        false,
        JSON.stringify(lines),
      );
  });

  test('in services', async () => {
    assert.deepEqual(
      await service(
        { num_instances: '"3"', health: '', secrets: '', strategy: '{ batch: "2", canary: false }' },
        { port: '"80"', environment: '', volumes: '', resources: '{ cpu: "0.5" }' },
      ),
      await service({ num_instances: '3', strategy: '{ batch: 2 }' }, { resources: '{ cpu: 0.5 }' }),
    );
  });

  test('in percentages', async () => {
    for (const [written, steps] of Object.entries({ '[5%, 25%]': [5, 25], 10: [10], '[50, 100]': [50] })) {
      const { strategy } = await service({
        strategy: `{ error_threshold: 2.5%, canary: { traffic_percent: ${written} } }`,
      });
      assert.deepEqual([strategy.error_threshold, strategy.canary.traffic_percent], [2.5, steps]);
    }
    await refused(() => service({ strategy: '{ canary: { traffic_percent: 100 } }' }), /from 1 to 99/);
  });

  test('in a context, which may be a .yml file', () => {
    const read = context({
      temporal: '{ address: "localhost:7233", namespace: 2026, plaintext: false, tls: false }',
      environment: '{ name: prod, domain: example.com, zones: [zone03, "4", 5] }',
      people: '',
    });
    assert.deepEqual(read.temporal, { address: 'localhost:7233', namespace: '2026' });
    assert.deepEqual(read.environment.zones, [3, 4, 5]);
    assert.deepEqual(contextNames(), ['prod']);
  });

  test('in a Slack policy and a price list', async () => {
    assert.deepEqual(readSlackPolicy(file('channel: C012AB3CD\nrules:\n---\n')).rules, []);
    const prices = await readPrices(
      file('asOf: 2026-01-19\nregions: { us-east-1: { natGateway: "0.045", instances: } }'),
    );
    assert.deepEqual(prices.regions, { 'us-east-1': { natGateway: 0.045 } });
  });
});

suite('a refusal names the cause and shows what was written', () => {
  const cases: readonly (readonly [() => unknown, RegExp])[] = [
    [
      () => zone({ kubernetes: '{ version: 1.30, podCidr: 10.64.0.0/16, serviceCidr: 10.96.0.0/16 }' }),
      /version: "1\.30" — expected a version in three parts/,
    ],
    [() => zone({ dns: '{ ttlSeconds: 1.50 }' }), /ttlSeconds: 1\.50 — expected a whole number/],
    [() => zone({ dns: '{ ttlSeconds: .inf }' }), /ttlSeconds: \.inf — /],
    [() => zone({ zone: 'zone16' }), /zone: zone16 — expected a whole number from 0 to 15/],
    [() => zone({ dns: '{ ttlSeconds: zone03 }' }), /ttlSeconds: "zone03" — /],
    [() => zone({ tags: '{ owner: Jörg }' }), /"Jörg" — .*ASCII letters/],
    [() => zone({ dns: 'false' }), /dns: false — expected keys and values/],
    [
      () => zone({ border: '{ instanceType: t3.small, publicPorts: }' }),
      /publicPorts: \(empty\) — .*\[\] an empty list/,
    ],
    [() => zone({ monitoring: 'constructor' }), /"constructor" — expected true or false$/],
    [() => service({ health: 'false' }), /health: false — expected keys and values/],
    [() => service({ num_instances: '' }), /num_instances: \(empty\) — .*it has no value/],
    [() => service({}, { args: '[cd, ~]' }), /args\[1\]: ~ — .*YAML reads ~ as no value: put it in quotes/],
    [() => service({}, { environment: '{ A: }' }), /environment\.A: \(empty\) — .*"" is empty text/],
    [
      () => readZoneSpec(file(zoneText({}).replace('zone: 3', 'zone:\u00A03'))),
      /line 2: .*a no-break space \(U\+00A0\)/,
    ],
    [() => zone({ region: 'us-east-1\u00A0' }), /region: .*a no-break space/],
    [() => zone({ dns: '\n\u00A0\u00A0ttlSeconds: 60' }), /no such key.*a no-break space/],
    [() => zone({ dns: '{ constructor: 1 }' }), /dns\.constructor: 1 — expected no such key/],
    [() => zone({ tags: '\n  __proto__: a' }), /line 11: .*"__proto__" is reserved/],
    [
      () => readServices(file(serviceText({}).replace('web', '__proto__'))),
      /line 1: .*"__proto__" is reserved/,
    ],
    [() => readServices(file(serviceText({}).replace('web', 'constructor'))), /constructor: .*reserved/],
  ];
  for (const [read, message] of cases) test(message.source, () => refused(read, message));
});

suite('a value that can never match is refused', () => {
  for (const name of ['Zone03', 'zone3', '3', 'zone03.prod.example.com'])
    test(`zone ${name} of a receiver`, () =>
      refused(() => receivers(`[${name}]`), /did you mean "zone03"\?/));

  test('a zone number above 15', () => refused(() => receivers('[zone16]'), /from "zone00" to "zone15"$/));

  for (const verb of ['list', 'export'])
    test(`op ${verb} --zone Zone03`, async () => {
      const { code, stderr } = await runInProcess('op', verb, '--zone', 'Zone03');
      assert.equal(code, 2);
      assert.match(stderr, /did you mean "zone03"\?/);
    });

  for (const [lines, message] of [
    [
      { temporal: '{ address: "localhost:99999", namespace: a }' },
      /temporal\.address: .*a port from 1 to 65535/,
    ],
    [{ temporal: '{ address: "localhost:1", namespace: a, ui: "the UI" }' }, /temporal\.ui: .*https:\/\//],
    [{ aws: '{ region: us-east-1, endpoint: "localhost:4566" }' }, /aws\.endpoint: .*http:\/\//],
    [{ store: '{ bucket: "s3://My_Zones/" }' }, /store\.bucket: .*an S3 bucket name/],
    [{ environment: '{ name: prod, domain: Example.COM. }' }, /environment\.domain: .*lower case/],
  ] as const)
    test(`in a context: ${message.source}`, () => refused(() => context(lines), message));
});

test('a tag named like a method of Object is kept, and can be removed', async () => {
  const { tags } = await zone({ tags: '{ constructor: a, toString: b }' });
  assert.deepEqual(diffTags({}, tags), { constructor: 'a', toString: 'b' });
  assert.deepEqual(diffTags(tags, {}), { constructor: null, toString: null });
});

test('a Temporal UI without a scheme is read as HTTP', () => {
  const warnings: string[] = [];
  const uiOf = (ui: string) =>
    withWarningsSentTo(
      (line) => warnings.push(line),
      () => context({ temporal: `{ address: "localhost:1", namespace: a, ui: "${ui}" }` }).temporal.ui,
    );
  assert.deepEqual([uiOf('https://ui.example.com'), warnings], ['https://ui.example.com', []]);
  assert.equal(uiOf('localhost:8233'), 'http://localhost:8233');
  assert.deepEqual(warnings, []);
  assert.equal(uiOf('javascript:void(0)'), undefined);
});

suite('slips in a zone file', () => {
  for (const [settings, message] of Object.entries({
    'kubelet: { kubeReserved: { memory: 512m } }': /kubeReserved.memory.*"512Mi".*as 0.512/,
    'kubelet: { evictionHard: { memory.available: 500m } }': /memory.available.*"500Mi"/,
    'kubelet: { containerLogMaxSize: 50m }': /containerLogMaxSize.*"50Mi"/,
    'kubelet: { featureGates: { MemoryQos: true } }': /did you mean "MemoryQoS"/,
    'apiServer: { feature-gates: Imagevolume=true }': /did you mean "ImageVolume"/,
  }))
    test(`${settings} is refused, but a stored zone may have it`, async () => {
      await refused(() => zone(kubernetes(settings)), message);
      existingZoneSpecSchema.parse(parseYaml(zoneText(kubernetes(settings)), 'stored'));
    });

  test('an unknown feature gate and a size of a few bytes get warnings', async () => {
    const lines = [];
    const settings =
      'kubeReserved: { cpu: 500m, pid: 100, memory: 512 }, featureGates: { ImageVolumes: true }';
    await withWarningsSentTo(
      (line) => lines.push(line),
      () => zone(kubernetes(`kubelet: { ${settings} }`)),
    );
    assert.match(lines.join('\n'), /^.*only 512 bytes.*\n.*did you mean "ImageVolume"\?$/);
  });

  test('an empty list of ports does not mean all ports', async () => {
    await refused(() => zone(egress('port: []')), /a port from 1 to 65535/);
  });
});

test('quiet hours in an ambiguous time zone get a warning', async () => {
  const lines = [];
  await withWarningsSentTo(
    (line) => lines.push(line),
    () => receivers('[zone03], quietHours: { from: 22:00, to: 7:00, timeZone: BST }'),
  );
  assert.match(lines.join(), /"BST" has several meanings/);
});
