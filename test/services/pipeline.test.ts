/** A colleague and a pipeline release through the zone proxy, with the IAM policies that the CLI prints. */
import assert from 'node:assert/strict';
import { randomUUID, hash } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { parse } from 'yaml';
import { createAwsClients } from '../../activities/cloud/aws/clients.ts';
import { bundleReceiptKey } from '../../connections/state/bundle-receipts.ts';
import { newClaim, readProofPublicKey, signClaim } from '../../connections/proofs.ts';
import { readObjectText, writeObjectText, writeTextIfUnchanged } from '../../connections/zone-store.ts';
import { startSubject } from '../../domain/approvals/proof.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { bundleKey } from '../../domain/services/spec/deployment.ts';
import { uploadSealed } from '../../planning/secrets/resource-secrets.ts';
import { workflowCommands } from '../system/team.ts';
import { runTool } from './applications.ts';
import { application, asYaml, object, read, job } from './manifest-fixtures.ts';
import { bucket, RESOLVER, startTeam } from './pipeline-fixture.ts';
import { uploadInitialResources } from '../../planning/zones/initial-resources.ts';

const cleanUps = [];
let team;

function write(name, ...documents) {
  writeFileSync(join(team.folder, name), asYaml(documents));
  return join(team.folder, name);
}

const service = (tag) => ({
  num_instances: 1,
  strategy: { soak_seconds: 0 },
  containers: [{ name: 'web', image: `web:${tag}`, port: 8080 }],
});
const servicesFile = (hello, bank = 1) =>
  write('services.yml', { hello: service(hello), bank: service(bank) });
const applyShop = (objects) => `service apply ${write('shop.yaml', ...objects)} --namespace shop --soak 0s`;
const imagesOf = (kind, namespace) =>
  runTool(team.zone, 'kubectl', ['get', kind, `-n=${namespace}`, '-o=jsonpath={..containers[0].image}']);

function awsOf(user) {
  const env = team.envs[user];
  const credentials = {
    accessKeyId: env.AWS_ACCESS_KEY_ID,
    secretAccessKey: env.AWS_SECRET_ACCESS_KEY,
    sessionToken: env.AWS_SESSION_TOKEN,
  };
  return createAwsClients({ ...team.cloud.aws, credentials, requestTimeoutMs: 20_000 });
}

async function refused(user, line, expected) {
  const { code, stdout, stderr } = await team.run(user, line);
  assert.notEqual(code, 0);
  assert.match(stderr + stdout, expected);
}

/** Sends the workers an input that the pipeline has signed, past the checks of the client and the proxy. */
async function refusedInput(type, input, expected) {
  const workflowId = randomUUID();
  const aws = awsOf('push');
  const claim = newClaim('dev', startSubject({ workflowId, type }, input));
  const args = [{ ...input, proof: await signClaim(aws.sts, await readProofPublicKey(aws, bucket), claim) }];
  const options = { workflowId, args, taskQueue: TASK_QUEUES.workflows, workflowExecutionTimeout: 30_000 };
  const failure = await team.temporal.client.workflow.execute(type, options).catch((error) => error);
  assert.match(reasonOf(failure.cause ?? failure), expected);
}

before(async () => {
  team = await startTeam((cleanUp) => cleanUps.unshift(cleanUp));
  await team.good('bob', `context login --bucket ${bucket}`);
  await team.good('bob', `service apply ${servicesFile(1)} --yes`);
  await team.good('bob', `${applyShop(application('shop'))} --yes`);
});
after(async () => {
  for (const cleanUp of cleanUps) await cleanUp();
});

test('the example workflow shows the diff on a pull request, and rolls on a merge', async () => {
  for (const [event, images] of [
    ['pull_request', 'web:1 web:1'],
    ['push', 'web:1 web:2'],
  ]) {
    let log = '';
    for (const line of workflowCommands(event, bucket))
      log += await team.good(
        event,
        line.replace('zonewright ', '').replace('zone01', 'zone03').replace('services.yml', servicesFile(2)),
      );
    assert.match(log, /"web:1" → "web:2"/);
    assert.equal(await imagesOf('statefulsets', 'default'), images);
  }
});

test('only the main branch of the repository can release', async () => {
  for (const subject of [
    'repo:acme/hello:pull_request',
    'repo:acme/hello:ref:refs/heads/x',
    'repo:other/hello:ref:refs/heads/main',
  ])
    await assert.rejects(team.pipeline.env('push', subject), /Not authorized/);
  await refused('pull_request', `service apply ${servicesFile(3)} --yes`, /does not let pull-request start/);
});

test('the pipeline releases its application, and rolls it back', async () => {
  const line = applyShop(application('shop', { tag: '2', password: 'second-password' }));
  assert.match(await team.good('pull_request', `${line} --plan`), /"web:1" → "web:2"/);
  await team.good('push', `${line} --yes`);
  assert.equal(await imagesOf('deployments', 'shop'), 'web:2');
  await team.good('push', 'service rollback zone03 shop --yes');
  assert.equal(await imagesOf('deployments', 'shop'), 'web:1');
});

test('the pipeline reaches nothing else with the CLI', async () => {
  await refused('push', `service apply ${servicesFile(2, 2)} --yes`, /touches service "bank"/);
  const foreign = { ...object('ConfigMap', 'x'), metadata: { name: 'x', namespace: 'kube-system' } };
  await refused(
    'push',
    `${applyShop([...application('shop'), foreign])} --plan`,
    /in namespace "kube-system"/,
  );
  await refused('push', 'zone kubeconfig zone03', /may: none/);
});

const kubectlApply = (...objects) =>
  runTool(team.zone, 'kubectl', ['apply', '-n=shop', '-f', write('others.yaml', ...objects)]);

test("the pipeline can add objects, but can neither take over another installer's nor leave a NetworkPolicy", async () => {
  const plan = (added) => `${applyShop([...application('shop'), added])} --plan`;
  const settings = object('ConfigMap', 'of-add-on', { data: { a: 'b' } });
  const migration = (labels) =>
    job('migrate', '1', { template: { ...job('migrate').spec.template, metadata: { labels } } });
  for (const added of [settings, migration({})]) await team.good('push', plan(added));
  const spec = { podSelector: { matchLabels: { app: 'shop' } }, policyTypes: ['Egress'] };
  await kubectlApply(settings, object('NetworkPolicy', 'no-egress', { spec }, 'networking.k8s.io/v1'));
  await refused('push', plan(settings), /does not belong to the application/);
  await refused('push', plan(migration({})), /NetworkPolicy "no-egress"/);
  await team.good('push', plan(migration({ app: 'shop', task: 'migrate' })));
});

test('the pipeline releases a new appVersion of the chart from "helm create"', async () => {
  const chart = join(team.folder, 'shop');
  await runTool(team.zone, 'helm', ['create', chart]);
  const apply = async (user, version) => {
    writeFileSync(
      join(chart, 'Chart.yaml'),
      `{ apiVersion: v2, name: shop, version: ${version}.0.0, appVersion: "${version}" }`,
    );
    const values = 'fullnameOverride=chart,image.repository=web,service.port=8080';
    writeFileSync(
      `${chart}.yaml`,
      await runTool(team.zone, 'helm', ['template', 'chart', chart, `--set=${values}`]),
    );
    await team.good(user, `service apply ${chart}.yaml --namespace chart --soak 0s --yes`);
  };
  await apply('bob', 1);
  await apply('push', 2);
  assert.equal(await imagesOf('deployments', 'chart'), 'web:2');
});

test('an operation refuses add-ons that were uploaded for another zone', async () => {
  const { clients } = team.cloud;
  const text = '{"objects":[]}';
  const digest = hash('sha256', text);
  await uploadInitialResources(clients, bucket, [{ digest, text }], 'zone04');
  const { environment, spec, facts } = JSON.parse(
    await readObjectText(clients, bucket, 'zones/zone03/manifest.json'),
  );
  const rendered = [{ name: 'add-on', digest, kinds: {} }];
  const input = {
    actor: 'pipeline',
    environment,
    zone: 'zone03',
    spec,
    facts: { ...facts, resources: rendered },
  };
  const inputs = {
    CreateZone: input,
    UpgradeZone: { ...input, bucket },
    RecoverZone: { ...input, bucket, sourceZone: 'zone02', backup: 'backup-zone02.00000000' },
  };
  for (const [type, one] of Object.entries(inputs))
    await refusedInput(type, one, /uploaded for another zone/);
  await uploadInitialResources(clients, bucket, [{ digest, text }], 'zone03');
  await refusedInput('CreateZone', input, /does not let pipeline start CreateZone/);
});

test('the workers refuse inputs that no client would write', async () => {
  const { clients } = team.cloud;
  const stored = async (name) =>
    JSON.parse(await readObjectText(clients, bucket, `zones/zone03/${name}.json`));
  const { services } = await stored('services');
  const { environment } = await stored('manifest');
  const common = { actor: 'pipeline', environment, bucket, zone: 'zone03' };
  const roll = (fields, expected) =>
    refusedInput(
      'RollingServiceUpdate',
      { ...common, service: 'hello', spec: services.hello.spec, ...fields },
      expected,
    );
  const withSecret = { ...services.hello.spec, secrets: ['bank'] };
  await roll({ spec: withSecret }, /changes secrets/);
  await roll({ queued: true, ifCommitted: { base: '', spec: withSecret } }, /changes secrets/);
  await roll({ spec: services.shop.spec }, /the release changes/);
  await roll({ together: { bank: services.bank.spec } }, /touches service "bank"/);
  await roll({ applications: ['bank'] }, /does not lock exactly/);
  await roll({ bucket: 'other' }, /another zone store/);
  await roll({ zone: 'zone04' }, /does not let pipeline start RollingServiceUpdate in zone04/);
  await refusedInput('WipeZone', common, /does not let pipeline start WipeZone/);
  await refusedInput(
    'ApplyServices',
    { actor: 'pipeline', zone: 'zone03', remove: 'bank' },
    /proof: .* no such key/,
  );

  const uploadFor = async (zone, objects) => {
    const texts = new Map();
    const { shop: spec } = await read(objects, { texts });
    await uploadSealed(clients, bucket, bundleKey(spec.from.bundle), texts.get(spec.from.bundle));
    await writeObjectText(clients, bucket, bundleReceiptKey(zone, texts.get(spec.from.bundle)), '{}');
    return { service: 'shop', spec, applications: ['shop'] };
  };
  const role = object('ClusterRole', 'x', {}, 'rbac.authorization.k8s.io/v1');
  await roll(await uploadFor('zone03', [...application('shop'), role]), /writes ClusterRole "x"/);
  const production = await uploadFor('zone04', application('shop', { password: 'production' }));
  await roll(production, /not uploaded for this zone/);
  const request = { application: 'shop', bundle: production.spec.from.bundle, deployments: [] };
  await refusedInput('LookAtApplication', { zone: 'zone03', request }, /not uploaded for this zone/);
});

test('IAM keeps both clients from keys and records, and the pipeline from overwriting', async () => {
  const denied = (call) => assert.rejects(call, { name: 'AccessDenied' });
  for (const aws of ['bob', 'push'].map(awsOf)) {
    for (const key of [
      'control-plane/context',
      'approvals/private-key.json',
      'zones/zone03/backups/a/1/snapshot.db',
    ])
      await denied(readObjectText(aws, bucket, key));
    for (const key of ['control-plane/login.json', 'approvals/public-key.json', 'zones/zone03/services.json'])
      await denied(writeTextIfUnchanged(aws, { bucket, key }, '{}', undefined));
  }
  const aws = awsOf('push');
  await denied(readObjectText(aws, bucket, 'zones/zone04/services.json'));
  await denied(writeObjectText(aws, bucket, bundleKey('0'.repeat(64)), '{}'));
  for (const key of ['schedules/x.json', 'secrets/bank.json'])
    await denied(writeTextIfUnchanged(aws, { bucket, key }, '{}', undefined));
});

test("the user's policy covers everyday commands", async () => {
  const value = write('value', 'password');
  const lines = [
    `secret set token --file ${value}`,
    'secret rm token --yes',
    'zone list',
    'op list',
    'etcd backups zone03',
    'image list',
  ];
  for (const line of lines) await team.good('bob', line);
});

const skip = process.getuid() !== 0 && 'needs root, for a DNS server on port 53';

test("the user's policy covers the checks of a new zone", { skip }, async (t) => {
  // This server never answers, so the plan reports the delegation as unknown.
  const resolver = createSocket('udp4').bind(53, RESOLVER);
  await once(resolver, 'listening');
  t.after(() => resolver.close());
  const example = parse(readFileSync(join(import.meta.dirname, '../../examples/zone.yaml'), 'utf8'));
  const zone = write('zone.yaml', { ...example, zone: 4, image: { recipe: 'builtin:zone' } });
  const { code, stdout, stderr } = await team.run('bob', `zone create ${zone} --plan`);
  assert.equal(code, 0, stderr);
  assert.doesNotMatch(stdout + stderr, /denied|not authorized/i);
});
