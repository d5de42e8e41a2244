import assert from 'node:assert/strict';
import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createSocket } from 'node:dgram';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { dnsQueries } from '../../activities/dns/dns-queries.ts';
import { lookUpDelegation } from '../../planning/zones/naming.ts';
import { DnsLookup } from '../../connections/dns-lookup.ts';
import { dnsRecordValues } from '../../domain/network/dns.ts';
import { delegationPlanLines } from '../../domain/zone/dns/delegation.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { AS_ROOT } from '../as-root.ts';
import { inActivity, retryActivity } from './run-handler.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';

const SERVERS = ['ns-1.zonewright.test', 'ns-2.zonewright.test'];

/** The parent DNS zone. It delegates zone03, and its TXT records are long enough to require TCP. */
const zoneFile = (delegation: readonly string[]): string =>
  [
    '$ORIGIN prod.example.com.',
    '@ 60 IN SOA ns1 admin 1 60 60 60 60',
    '@ 60 IN NS ns1',
    'ns1 60 IN A 127.0.0.1',
    '*.apps 60 IN CNAME border',
    'border 60 IN A 192.0.2.2',
    'border 60 IN A 192.0.2.1',
    ...Array.from({ length: 40 }, (_, n) => `long 60 IN TXT "${'x'.repeat(60)}${n}"`),
    ...delegation.map((server) => `zone03 60 IN NS ${server}.`),
    '',
  ].join('\n');

const signal = new AbortController().signal;

suite('DNS checks', () => {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-dns-'));
  let server: ChildProcess | undefined;
  let port: number;

  const serve = async (delegation: readonly string[]) => {
    await stop(server);
    writeFileSync(join(folder, 'zone'), zoneFile(delegation));
    const corefile = `prod.example.com:${port} {\n  bind 127.0.0.1\n  file ${join(folder, 'zone')}\n}\n`;
    writeFileSync(join(folder, 'Corefile'), corefile);
    server = spawn(await obtainToolByName('coredns'), ['-conf', join(folder, 'Corefile')], {
      stdio: 'ignore',
    });
    await retryActivity(() => lookup().resolve('ns1.prod.example.com', 'A', signal));
  };
  before(async () => {
    port = await findFreeLocalPort();
  });
  after(async () => {
    await stop(server);
    rmSync(folder, { recursive: true, force: true });
  });

  const lookup = () => new DnsLookup({ resolvers: [`127.0.0.1:${port}`], port });
  const checks = () => dnsQueries({ dns: lookup(), pollMs: 10 });
  const delegated = (nameServers: readonly string[]) =>
    inActivity(() => checks()['dns.delegated']({ domain: 'zone03.prod.example.com', nameServers }));

  test("accepts the parent's NS records in any order and case", async () => {
    await serve(SERVERS);
    assert.deepEqual(await delegated(SERVERS.toReversed().map((name) => `${name.toUpperCase()}.`)), {
      parent: 'prod.example.com',
      nameServers: SERVERS,
    });
  });

  test('waits for a missing or wrong delegation and lists the records to add', async () => {
    await serve([]);
    await assert.rejects(delegated(SERVERS), (error: Error & { type?: string; nextRetryDelay?: number }) => {
      assert.equal(error.type, 'NotYet');
      assert.ok((error.nextRetryDelay ?? 0) >= 10_000);
      assert.match(error.message, /"prod.example.com" does not delegate "zone03.prod.example.com" yet/);
      for (const name of SERVERS)
        assert.ok(error.message.includes(`zone03.prod.example.com. 3600 IN NS ${name}.`));
      return true;
    });
    await serve([SERVERS[0] ?? '', 'ns.elsewhere.test']);
    await assert.rejects(delegated(SERVERS), /it returns ns-1.zonewright.test, ns.elsewhere.test/);
  });

  test('shows the current and the required NS records in a plan, and who must add them', async () => {
    const domain = 'zone03.prod.example.com';
    const settings = { resolvers: [`127.0.0.1:${port}`], port };
    const set = { id: 'N1', nameServers: SERVERS };
    await serve([SERVERS[0] ?? '', 'ns.elsewhere.test']);
    const wrong = await lookUpDelegation(settings, domain, set);
    assert.deepEqual(wrong.parent, { name: 'prod.example.com', nameServers: ['ns1.prod.example.com'] });
    const [here = '', missing = ''] = SERVERS;
    const lines = delegationPlanLines(wrong, false).join('\n');
    for (const line of [`  ${here}\n`, '- ns.elsewhere.test\n', `+ ${missing}\n`])
      assert.ok(lines.includes(line), lines);
    assert.match(lines, /the DNS administrator of prod\.example\.com/);
    assert.ok(lines.includes(`${domain}. 3600 IN NS ${missing}.`));
    assert.match(
      delegationPlanLines(wrong, true).join('\n'),
      /added by +this plan, in the hosted zone of prod/,
    );
    await serve(SERVERS);
    assert.match(
      delegationPlanLines(await lookUpDelegation(settings, domain, set), false).join('\n'),
      /not needed: the records already exist$/,
    );
    // The parent is the nearest ancestor domain that has name servers.
    const deeper = await lookUpDelegation(settings, 'zone03.dev.prod.example.com', null);
    assert.equal(deeper.parent?.name, 'prod.example.com');
    const unreachable = await lookUpDelegation({ resolvers: ['127.0.0.1:1'] }, domain, set);
    assert.match(unreachable.unseen ?? '', /unknown: Cannot look up "prod\.example\.com"/);
  });

  test('waits until every name server returns the new record and cached answers have expired', async () => {
    await serve(SERVERS);
    const domain = 'prod.example.com';
    const pointsAt = (target: string, forgottenInMs = 0) => {
      const answers = [{ name: `*.apps.${domain}`, type: 'CNAME', values: [`${target}.${domain}`] }] as const;
      const forgottenAt = new Date(Date.now() + forgottenInMs).toISOString();
      return inActivity(() => checks()['dns.leads']({ domain, answers, forgottenAt }));
    };
    assert.deepEqual(await pointsAt('border'), { nameServers: ['ns1.prod.example.com'] });
    await assert.rejects(pointsAt('other'), {
      type: 'NotYet',
      message: /^ns1\.\S+ answers border\.prod\S+ for "\*\.apps\.prod\S+", expected other\.prod/,
    });
    await assert.rejects(pointsAt('border', 60_000), (error: Error & { nextRetryDelay?: number }) => {
      assert.match(error.message, /^resolvers may cache the old answer until/);
      return (error.nextRetryDelay ?? 0) > 59_000;
    });
  });

  test('queries resolvers and authoritative servers, and handles long responses', async () => {
    await serve(SERVERS);
    const border = 'border.prod.example.com';
    const addresses = ['192.0.2.1', '192.0.2.2'];
    assert.deepEqual(await lookup().resolve(border, 'A', signal), addresses);
    const { answers } = await lookup().askAuthority(['ns1.prod.example.com'], border, 'A', signal);
    assert.deepEqual(dnsRecordValues(answers, 'A', border), addresses);
    assert.equal((await lookup().resolve('long.prod.example.com', 'TXT', signal)).length, 40);
    assert.deepEqual(await lookup().resolve('missing.prod.example.com', 'A', signal), []);
  });

  test('fails with a retryable error if the server does not respond', async () => {
    await stop(server);
    await assert.rejects(delegated(SERVERS), { type: 'CloudUnavailable' });
  });
});

test('a malformed response or an invalid name fails the lookup', async (t) => {
  const socket = createSocket('udp4').bind(0, '127.0.0.1');
  t.after(() => socket.close());
  await once(socket, 'listening');
  let corrupt: (query: Buffer) => Buffer;
  socket.on('message', (query, { port, address }) => socket.send(corrupt(query), port, address));
  const dns = new DnsLookup({ resolvers: [`127.0.0.1:${socket.address().port}`] });
  const failsWith = (name: string, cause: RegExp): Promise<void> =>
    assert.rejects(dns.resolve(name, 'A', t.signal), (error: Error) => cause.test(String(error.cause)));
  // A name that is a compression pointer to itself.
  corrupt = (query) => Buffer.concat([query.subarray(0, 12), Buffer.from([0xc0, 12, 0, 1, 0, 1])]);
  await failsWith('a.example', /bad pointer/);
  corrupt = (query) => query.subarray(0, 20);
  await failsWith('a.example', /buffer overflow/);
  await failsWith('a..b', /labels of 1 to 63/);
});

test('a name server to which there is no route fails the lookup, not the process', AS_ROOT, () => {
  const script = `
    import { DnsLookup } from '${import.meta.resolve('../../connections/dns-lookup.ts')}';
    await new DnsLookup({ resolvers: ['192.0.2.1', '2001:db8::1'] })
      .resolve('a.example', 'A', AbortSignal.timeout(10_000))
      .catch((error) => console.log(error.message));`;
  const withoutNetwork = ['--net', process.execPath, '--input-type=module', '--eval', script];
  const output = execFileSync('unshare', withoutNetwork, { encoding: 'utf8' });
  assert.equal(output, 'Cannot look up "a.example": no name server responded\n');
});

async function stop(server: ChildProcess | undefined): Promise<void> {
  if (!server || server.exitCode !== null || server.signalCode !== null) return;
  server.kill();
  await once(server, 'exit');
}
