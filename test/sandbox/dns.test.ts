import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { after, before, test } from 'node:test';
import { promisify } from 'node:util';
import {
  ChangeResourceRecordSetsCommand,
  CreateHealthCheckCommand,
  CreateHostedZoneCommand,
  DeleteHostedZoneCommand,
  ListResourceRecordSetsCommand,
  type RRType,
} from '@aws-sdk/client-route-53';
import { activeHealthChecks } from '../../sandbox/aws/route53/health-checks.ts';
import { openDns, type Dns } from '../../sandbox/dns/open-dns.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { startAwsProxy, type TestAwsProxy } from './aws-proxy-fixture.ts';
import { untilValue } from '../waiting.ts';

const run = promisify(execFile);
const ROOT = '198.18.255.53';
const RESOLVER = '198.18.255.54';
const name = `zwtest-dns-${process.pid}`;
let front: TestAwsProxy;
let dns: Dns;

before(async () => {
  front = await startAwsProxy();
  await run('ip', ['netns', 'add', name]);
  await run('ip', ['-n', name, 'link', 'set', 'lo', 'up']);
  for (const cidr of ['198.18.255.0/24', '198.18.2.0/24']) {
    await run('ip', ['-n', name, 'route', 'add', 'local', cidr, 'dev', 'lo']);
  }
  dns = await openDns({
    home: front.home,
    namespace: `/run/netns/${name}`,
    route53: front.front.route53,
    coredns: await obtainToolByName('coredns'),
    unbound: await obtainToolByName('unbound'),
    domains: ['dev.zonewright.test'],
    resolver: '198.18.2.253',
  });
});
after(async () => {
  await dns?.close();
  await run('ip', ['netns', 'del', name]);
  await front[Symbol.asyncDispose]();
});

/** Queries one server from the sandbox's internet namespace. Returns the records, or the error code. */
async function query(server: string, host: string, type: string): Promise<unknown> {
  const script = `const r = new (require('node:dns').promises.Resolver)({ timeout: 1000, tries: 2 });
    r.setServers([process.argv[1]]);
    r.resolve(process.argv[2], process.argv[3]).then((a) => a, (e) => e.code).then((a) => console.log(JSON.stringify(a)));`;
  const args = [`--net=/run/netns/${name}`, process.execPath, '-e', script, server, host, type];
  return JSON.parse((await run('nsenter', args)).stdout) as unknown;
}

const createZone = async (domain: string): Promise<{ id: string; servers: string[] }> => {
  const create = await front.route53.send(
    new CreateHostedZoneCommand({ Name: domain, CallerReference: `create-${domain}` }),
  );
  return { id: create.HostedZone!.Id!, servers: create.DelegationSet!.NameServers! };
};
const put = (
  HostedZoneId: string,
  Name: string,
  Type: RRType,
  values: readonly string[],
): Promise<unknown> => {
  const ResourceRecordSet = { Name, Type, TTL: 60, ResourceRecords: values.map((Value) => ({ Value })) };
  const ChangeBatch = { Changes: [{ Action: 'UPSERT' as const, ResourceRecordSet }] };
  return front.route53.send(new ChangeResourceRecordSetsCommand({ HostedZoneId, ChangeBatch }));
};

// https://docs.aws.amazon.com/Route53/latest/DeveloperGuide/dns-routing-traffic-for-subdomains.html
test('a hosted zone resolves from the root only once its parent delegates to it', async () => {
  const parent = await createZone('dev.zonewright.test');
  const child = await createZone('zone03.dev.zonewright.test');
  await put(parent.id, 'www.dev.zonewright.test', 'A', ['192.0.2.1']);
  await put(child.id, 'api.zone03.dev.zonewright.test', 'A', ['192.0.2.7', '192.0.2.8']);
  await untilValue(
    async () => JSON.stringify(await query(RESOLVER, 'www.dev.zonewright.test', 'A')) === '["192.0.2.1"]',
  );
  const own = front.front.route53.store.zones.get(child.id.split('/').at(-1)!)!.delegationSet.addresses;
  const atServer = await untilValue(async () => {
    const found = await query(own[2]!, 'api.zone03.dev.zonewright.test', 'A');
    return Array.isArray(found) && (found as string[]);
  });
  assert.deepEqual(atServer.toSorted(), ['192.0.2.7', '192.0.2.8']);
  assert.deepEqual(
    ((await query(own[0]!, 'zone03.dev.zonewright.test', 'NS')) as string[]).toSorted(),
    child.servers.toSorted(),
  );
  assert.equal(await query(RESOLVER, 'api.zone03.dev.zonewright.test', 'A'), 'ENOTFOUND');
  await put(
    parent.id,
    'zone03.dev.zonewright.test',
    'NS',
    child.servers.map((server) => `${server}.`),
  );
  const walked = await untilValue(async () => {
    const found = await query(RESOLVER, 'api.zone03.dev.zonewright.test', 'A');
    return Array.isArray(found) && (found as string[]);
  });
  assert.deepEqual(walked.toSorted(), ['192.0.2.7', '192.0.2.8']);
});

// https://docs.aws.amazon.com/Route53/latest/DeveloperGuide/ResourceRecordTypes.html
test('other record types, wildcards and aliases are served', async () => {
  const zone = await createZone('types.zonewright.test');
  dns.register('types.zonewright.test');
  const at = (host: string, type: string): Promise<unknown> => query(RESOLVER, host, type);
  await put(zone.id, 'types.zonewright.test', 'A', ['192.0.2.9']);
  await put(zone.id, '*.types.zonewright.test', 'CNAME', ['types.zonewright.test.']);
  await put(zone.id, 'note.types.zonewright.test', 'TXT', ['"a note" "in two"']);
  await put(zone.id, '_etcd._tcp.types.zonewright.test', 'SRV', ['0 5 2380 etcd.types.zonewright.test.']);
  await put(zone.id, 'six.types.zonewright.test', 'AAAA', ['2001:db8::1']);
  const AliasTarget = {
    HostedZoneId: zone.id.split('/').at(-1)!,
    DNSName: 'types.zonewright.test',
    EvaluateTargetHealth: false,
  };
  const alias = {
    Action: 'CREATE',
    ResourceRecordSet: { Name: 'alias.types.zonewright.test', Type: 'A', AliasTarget },
  } as const;
  await front.route53.send(
    new ChangeResourceRecordSetsCommand({ HostedZoneId: zone.id, ChangeBatch: { Changes: [alias] } }),
  );
  await untilValue(async () => Array.isArray(await at('alias.types.zonewright.test', 'A')));
  assert.deepEqual(await at('alias.types.zonewright.test', 'A'), ['192.0.2.9']);
  assert.deepEqual(await at('anything.types.zonewright.test', 'CNAME'), ['types.zonewright.test']);
  assert.deepEqual(await at('anything.types.zonewright.test', 'A'), ['192.0.2.9']);
  assert.deepEqual(await at('note.types.zonewright.test', 'TXT'), [['a note', 'in two']]);
  assert.deepEqual(await at('six.types.zonewright.test', 'AAAA'), ['2001:db8::1']);
  const srv = (await at('_etcd._tcp.types.zonewright.test', 'SRV')) as Array<{ port: number }>;
  assert.equal(srv[0]?.port, 2380);
});

test('a hosted zone resolves only after its domain is registered and until it is deleted', async () => {
  const { id } = await createZone('short.zonewright.test');
  await put(id, 'a.short.zonewright.test', 'A', ['192.0.2.3']);
  assert.equal(await query(RESOLVER, 'a.short.zonewright.test', 'A'), 'ENOTFOUND');
  dns.register('short.zonewright.test');
  await untilValue(async () => Array.isArray(await query(RESOLVER, 'a.short.zonewright.test', 'A')));
  const { ResourceRecordSets } = await front.route53.send(
    new ListResourceRecordSetsCommand({ HostedZoneId: id }),
  );
  const Changes = ResourceRecordSets!
    .filter(({ Type }) => Type === 'A')
    .map((ResourceRecordSet) => ({ Action: 'DELETE' as const, ResourceRecordSet }));
  await front.route53.send(
    new ChangeResourceRecordSetsCommand({ HostedZoneId: id, ChangeBatch: { Changes } }),
  );
  await front.route53.send(new DeleteHostedZoneCommand({ Id: id }));
  await untilValue(async () => (await query(ROOT, 'short.zonewright.test', 'NS')) === 'ENOTFOUND');
  await untilValue(
    async () => (await query(RESOLVER, 'a.short.zonewright.test', 'A')) === 'ENOTFOUND',
    undefined,
    8,
  );
});

// https://docs.aws.amazon.com/Route53/latest/DeveloperGuide/health-checks-how-route-53-chooses-records.html
test('weighted records are served in turn, except those that fail their health check', async () => {
  const zone = await createZone('shared.zonewright.test');
  dns.register('shared.zonewright.test');
  const endpoint = createServer().listen(0, '127.0.0.1');
  await once(endpoint, 'listening');
  const { port: Port } = endpoint.address() as AddressInfo;
  const checkOf = async (host: string) => {
    const FullyQualifiedDomainName = `${host}.shared.zonewright.test`;
    await put(zone.id, FullyQualifiedDomainName, 'A', ['127.0.0.1']);
    const config = { Type: 'TCP', RequestInterval: 10, FailureThreshold: 1 } as const;
    const HealthCheckConfig = { ...config, FullyQualifiedDomainName, Port };
    const create = new CreateHealthCheckCommand({ CallerReference: host, HealthCheckConfig });
    return (await front.route53.send(create)).HealthCheck!.Id!;
  };
  const Changes = await Promise.all(
    ['one', 'two'].map(async (host) => ({
      Action: 'CREATE' as const,
      ResourceRecordSet: {
        Name: '*.shared.zonewright.test',
        Type: 'CNAME' as const,
        TTL: 1,
        SetIdentifier: host,
        Weight: 50,
        ResourceRecords: [{ Value: `${host}.shared.zonewright.test` }],
        ...(host === 'one' ? {} : { HealthCheckId: await checkOf(host) }),
      },
    })),
  );
  const batch = { HostedZoneId: zone.id, ChangeBatch: { Changes } };
  await front.route53.send(new ChangeResourceRecordSetsCommand(batch));
  const [address = ''] = front.front.route53.store.zones.get(zone.id.split('/').at(-1)!)!.delegationSet
    .addresses;
  const answer = async () =>
    String(await query(address, 'any.shared.zonewright.test', 'CNAME')).split('.')[0];
  for (const host of ['one', 'two']) await untilValue(async () => (await answer()) === host, undefined, 20);
  endpoint.close();
  const [check] = activeHealthChecks(front.front.route53.store);
  await untilValue(async () => check?.isHealthy === false, undefined, 30);
  await untilValue(async () => (await answer()) === 'one', undefined, 20);
  for (let attempt = 0; attempt < 5; attempt++) assert.equal(await answer(), 'one');
});
