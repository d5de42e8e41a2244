/** `network.routes` and `awsRoles` against the emulator, with the permissions of the Temporal workers. */
import assert from 'node:assert/strict';
import { createPublicKey, sign } from 'node:crypto';
import { after, before, test } from 'node:test';
import * as EC2 from '@aws-sdk/client-ec2';
import { DeleteBucketPolicyCommand } from '@aws-sdk/client-s3';
import { AssumeRoleWithWebIdentityCommand } from '@aws-sdk/client-sts';
import { createAwsClients, type WorkerAwsClients } from '../../activities/cloud/aws/clients.ts';
import { createAwsHandlers, createPkiHandlers } from '../../activities/index.ts';
import { loadCaKeyPair } from '../../activities/pki/authority-store.ts';
import { jsonWebKeyOf } from '../../activities/pki/issuer-keys-handler.ts';
import { rotationMutations } from '../../activities/pki/rotation-mutations.ts';
import { findLeftovers } from '../../activities/zone/sweep-queries.ts';
import { setUpTokenIssuer } from '../../clients/setup/token-issuer.ts';
import { awsConnectionOf } from '../../connections/roles.ts';
import { writeObjectText, readObjectText } from '../../connections/zone-store.ts';
import { tokenIssuerBucket, tokenIssuerUrl } from '../../domain/aws/token-issuer.ts';
import { dependencyLayers, resolveOutputs } from '../../domain/plan.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { assertOutsideAccessPossible } from '../../planning/zones/outside-access.ts';
import {
  createIamRolesForTemporalWorkers,
  setAllowedNetworks,
  workerRoleArns,
} from '../../sandbox/worker-roles.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { planOf, zoneSpec } from '../domain/zone-fixtures.ts';
import { ACCOUNT, ADMIN, errorCodeOf, REGION } from '../sandbox/aws-proxy-fixture.ts';
import { startCloud, type Cloud } from './emulator.ts';
import {
  createWithRetries,
  deleteUntilGone,
  handlerRunner,
  inActivity,
  SETTINGS,
  uniqueOwner,
} from './run-handler.ts';
import { createReaderRole, deleteReaderRole } from './web-identity.ts';
import { assertNetworksAllowed } from '../../planning/account/allowed-networks.ts';

const bucket = 'zone-store';
const place = { region: REGION, accountId: ACCOUNT, bucket };
const settings = { ...SETTINGS, bucket };
const { signal } = new AbortController();
let cloud: Cloud;
let aws: WorkerAwsClients;
let pki: WorkerAwsClients;

before(async () => {
  cloud = await startCloud();
  await cloud.bucket(bucket);
  const own = { region: REGION, endpoint: cloud.front.url, credentials: ADMIN };
  await createIamRolesForTemporalWorkers(own, place);
  const context = { aws: { ...own, roles: workerRoleArns(place) } };
  [aws, pki] = (['aws', 'pki'] as const).map((role) =>
    createAwsClients({ ...awsConnectionOf(context, role), requestTimeoutMs: 60_000 }),
  );
});
after(async () => {
  for (const client of [aws, pki].flatMap(Object.values)) client.destroy();
  await cloud.stop();
});

const runnerOf = (kind) =>
  handlerRunner(kind, { ...createAwsHandlers(aws, settings), ...createPkiHandlers(pki, settings) }[kind]);
const check = (changes, made?) =>
  assertOutsideAccessPossible(aws, { file: 'zone.yaml', spec: zoneSpec(changes), bucket, made });

async function leftovers(zone: string, clients = aws) {
  const input = {
    scope: { zone, environment: 'prod.example.com' },
    kinds: ['transit-attachment', 'vpc-peering', 'issuer-keys'],
  } as const;
  return (await findLeftovers(createAwsHandlers(clients, settings), input, signal)).map(({ kind }) => kind);
}

async function createNetworks(cidr: string) {
  const { ec2 } = cloud.clients;
  const peerVpc = (await ec2.send(new EC2.CreateVpcCommand({ CidrBlock: cidr }))).Vpc!.VpcId!;
  const { RouteTable } = await ec2.send(new EC2.CreateRouteTableCommand({ VpcId: peerVpc }));
  const { TransitGateway } = await ec2.send(new EC2.CreateTransitGatewayCommand({}));
  return {
    peer: { cidr: '10.30.0.0/16', peerVpc, peerRouteTables: [RouteTable!.RouteTableId!] },
    transit: { cidr: '10.0.0.0/8', transitGateway: TransitGateway!.TransitGatewayId! },
  };
}

test('a plan refuses what the account lacks', async () => {
  const { peer, transit } = await createNetworks('10.30.0.0/16');
  await check({ network: { routes: [peer, transit] } });
  for (const [route, problem] of [
    [{ ...transit, transitGateway: 'tgw-00000000' }, /an available transit gateway/],
    [{ ...peer, peerVpc: 'vpc-00000000' }, /a VPC of this account/],
    [{ ...peer, cidr: '10.31.0.0/16' }, /this one has 10.30.0.0\/16/],
    [{ ...peer, peerRouteTables: ['rtb-00000000'] }, /has no rtb-00000000/],
    [(await createNetworks('172.16.0.0/16')).peer, /does not overlap/],
  ] as const)
    await assert.rejects(check({ network: { routes: [route] } }), problem);
  await assert.rejects(check({ awsRoles: true }), /run "zonewright aws issuer"/);
});

test('a plan names the networks that the role lacks, and only warns if the worker may have other credentials', async () => {
  const routes = [{ cidr: '10.30.0.0/16', peerVpc: 'vpc-11111111', peerRouteTables: ['rtb-22222222'] }];
  const warnings = [];
  const plan = (roles?) =>
    assertNetworksAllowed(
      { context: { aws: { region: REGION, roles } }, progress: (line) => warnings.push(line) },
      aws,
      zoneSpec({ network: { routes } }),
      'zone.yaml',
    );
  await setAllowedNetworks(cloud.aws, place, ['vpc-11111111']);
  await assert.rejects(
    plan(workerRoleArns(place)),
    /zone.yaml[^]*"zonewright aws setup --allow rtb-22222222"/,
  );
  await plan();
  assert.match(warnings.pop(), /--allow rtb-22222222/);
  await plan({ aws: workerRoleArns(place).pki });
  await setAllowedNetworks(cloud.aws, place, ['vpc-11111111', 'rtb-22222222']);
  await plan(workerRoleArns(place));
  assert.deepEqual(warnings, []);
});

test('a sweep works in an account without a token issuer, whose bucket does not exist', async () => {
  assert.deepEqual(await leftovers('zone03'), []);
});

test('connections, routes and open egress are created once, and leave nothing in the peer', async () => {
  const { peer, transit } = await createNetworks('10.30.0.0/16');
  const network = {
    routes: [peer, transit],
    egress: [{ cidr: '0.0.0.0/0' }, { cidr: peer.cidr, port: 5432 }],
  };
  await setAllowedNetworks(cloud.aws, place, [peer.peerVpc, ...peer.peerRouteTables, transit.transitGateway]);
  const { RouteTable: unnamed } = await cloud.clients.ec2.send(
    new EC2.CreateRouteTableCommand({ VpcId: peer.peerVpc }),
  );
  const empty = await cloud.front.get('inventory');
  const steps = planOf({ network }).steps.filter(({ step }) =>
    /^network\/(vpc|outside|(subnet|route-table)-private|security-group-(?!rules-[bd]))/.test(step),
  );
  const refs = new Map();
  const create = async ({ step, kind, plan }) => {
    const runner = runnerOf(kind);
    const input = { owner: uniqueOwner(step), plan: resolveOutputs(plan, refs) };
    const ref = await runner.create(input);
    assert.deepEqual(await runner.create(input), ref, step);
    await runner.ready({ ...input, known: ref });
    refs.set(step, ref);
    return { ...input, step, kind, ref, known: ref };
  };
  const made: Awaited<ReturnType<typeof create>>[] = [];
  for (const step of dependencyLayers(steps).flat()) made.push(await create(step));
  assert.deepEqual(
    [await leftovers('zone03'), await leftovers('zone04')],
    [['transit-attachment', 'vpc-peering'], []],
  );
  await check({ network }, made);
  await assert.rejects(check({ network }), /without another route to the zone's/);
  await assert.rejects(check({ network }, made.slice(0, 1)), /zonewright did not create tgw-attach-/);
  // The worker may not delete this route of the peer's owner, which must not stop the destruction.
  const byOwner = { RouteTableId: unnamed.RouteTableId, DestinationCidrBlock: '172.16.6.0/24' };
  const VpcPeeringConnectionId = made.find(({ kind }) => kind === 'vpc-peering').ref.id;
  await cloud.clients.ec2.send(new EC2.CreateRouteCommand({ ...byOwner, VpcPeeringConnectionId }));
  // A destruction deletes no route itself.
  for (const entry of made.toReversed().filter(({ kind }) => kind !== 'route')) {
    await deleteUntilGone(runnerOf(entry.kind).delete, entry);
    await deleteUntilGone(runnerOf(entry.kind).delete, entry);
  }
  await check({ network });
  await cloud.clients.ec2.send(new EC2.DeleteRouteCommand(byOwner));
  assert.deepEqual(await cloud.front.get('inventory'), empty);
});

async function createZone(number: number, facts = {}) {
  const manifest = activeZone({ zone: number, awsRoles: true }, { bucket, ...facts }).manifest!;
  const { zone, made } = manifest;
  const save = (more = {}) =>
    writeObjectText(cloud.clients, bucket, manifestKey(zone), JSON.stringify({ ...manifest, ...more }));
  const entry = (step: string) => made.find((one) => one.step === step) as never;
  await save();
  await runnerOf('authority').create(entry('pki/service-account'));
  return {
    publish: () => createWithRetries(runnerOf('issuer-keys') as never, entry('access/issuer-keys')),
    remove: () => runnerOf('issuer-keys').delete(entry('access/issuer-keys')),
    key: async () =>
      (await loadCaKeyPair(pki, { bucket, prefix: `zones/${zone}/pki`, profile: 'service-account' }, signal))
        .keyPem,
    async rotate(phase: string) {
      await save({
        rotation: {
          id: 'r',
          targets: ['service-account'],
          phase,
          startedAt: manifest.createdAt,
          finished: {},
        },
      });
      await inActivity(() => rotationMutations(pki, settings)['pki.advance']({ zone, step: `r/${phase}` }));
    },
  };
}

function tokenOf(key: string, claims = {}, signingKey = key): string {
  const usual = {
    iss: tokenIssuerUrl(place),
    sub: 'system:serviceaccount:shop:web',
    aud: ['sts.amazonaws.com'],
    exp: Date.now() / 1_000 + 600,
  };
  const text = [
    { alg: 'RS256', kid: jsonWebKeyOf(createPublicKey(key)).kid },
    { ...usual, ...claims },
  ]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.');
  return `${text}.${sign('sha256', Buffer.from(text), signingKey).toString('base64url')}`;
}

test('the token issuer', async (t) => {
  const effect = { kind: 'error', code: 'AccessDenied', status: 403 };
  await cloud.front.fault({ match: { service: 's3', action: 'PutBucketPolicy', times: 1 }, effect });
  await setUpTokenIssuer(cloud.clients, place);
  const { keys } = JSON.parse(await readObjectText(cloud.clients, tokenIssuerBucket(bucket), 'keys.json'));
  assert.deepEqual(
    keys.map(({ kty, d }) => [kty, d]),
    [['RSA', undefined]],
  );
  await check({ awsRoles: true });
  const reader = await createReaderRole(cloud.clients, place, 'shop', 'web');
  t.after(() => deleteReaderRole(cloud.clients, reader));
  const assume = (WebIdentityToken: string) =>
    errorCodeOf(
      cloud.front.sts.send(
        new AssumeRoleWithWebIdentityCommand({
          RoleArn: reader.roleArn,
          RoleSessionName: 'test',
          WebIdentityToken,
        }),
      ),
    );
  const accepted = (...keys: string[]) =>
    Promise.all(keys.map(async (key) => (await assume(tokenOf(key))) === 'no error'));
  const old = await createZone(3);
  const next = await createZone(4);
  const drill = await createZone(5, { drill: { of: 'zone03' } });
  const oldKey = await old.key();
  const nextKey = await next.key();

  await t.test('lets two zones, but no drill, use one trust policy', async () => {
    await Promise.all([old.publish(), next.publish()]);
    await assert.rejects(drill.publish(), /a drill gets no AWS roles/);
    await setUpTokenIssuer(cloud.clients, place);
    assert.deepEqual(await accepted(oldKey, nextKey, await drill.key()), [true, true, false]);
  });

  await t.test('STS checks the subject, expiry, audience, issuer and signature', async () => {
    assert.equal(await assume(tokenOf(oldKey, { sub: 'system:serviceaccount:shop:other' })), 'AccessDenied');
    assert.equal(await assume(tokenOf(oldKey, { exp: 1 })), 'ExpiredTokenException');
    for (const token of [
      'text',
      tokenOf(oldKey, { aud: 'other' }),
      tokenOf(oldKey, { iss: 'https://other.test' }),
      tokenOf(oldKey, {}, nextKey),
    ])
      assert.match(await assume(token), /^InvalidIdentityToken/);
  });

  await t.test('has both keys from the first phase of a rotation until the last', async () => {
    await old.rotate('trust');
    const published = await readObjectText(cloud.clients, tokenIssuerBucket(bucket), 'keys.json');
    await old.rotate('use');
    const rotated = await old.key();
    assert.ok(published?.includes(jsonWebKeyOf(createPublicKey(rotated)).kid));
    assert.deepEqual(await accepted(oldKey, rotated), [true, true]);
    await old.rotate('drop');
    assert.deepEqual(await accepted(oldKey, rotated, nextKey), [false, true, true]);
  });

  await t.test('loses only the key of a destroyed zone', async () => {
    assert.deepEqual(await leftovers('zone03'), ['issuer-keys']);
    await old.remove();
    assert.deepEqual(await accepted(await old.key(), nextKey), [false, true]);
  });

  await t.test('must be public', async () => {
    await cloud.clients.s3.send(new DeleteBucketPolicyCommand({ Bucket: tokenIssuerBucket(bucket) }));
    assert.deepEqual(await accepted(nextKey), [false]);
  });
});
