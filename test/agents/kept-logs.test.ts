/** Tests log shipping and search: the units' commands send real journals and container logs to a real log store. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { fetch } from 'undici';
import { streamStoredLogs, type LogSource } from '../../clients/access/stored-logs.ts';
import { ClientError } from '../../connections/errors.ts';
import { DAY, MINUTE } from '../../domain/durations.ts';
import type { LogLine, LogFilter } from '../../domain/logs/logs.ts';
import { Scrape } from '../workers/scrape.ts';
import { obtainAllTools } from '../../toolchain/index.ts';
import { TestLogs, TestMachine } from './log-fixture.ts';
import { until, deadlineMs } from '../waiting.ts';

const WORKER = 'i-0a1b2c3d4e5f60718';
const never = new AbortController().signal;
const textOf = ({ from, text }: LogLine): string => `${from}: ${text}`;

// Outside the suite, so that a build does not count against its time limit.
await obtainAllTools(['victoria-logs', 'vlagent', 'journal-upload']);

suite('zone logs', { timeout: deadlineMs(240) }, () => {
  let logs: TestLogs;
  before(async () => {
    logs = await TestLogs.start();
    const worker = await TestMachine.start(`${WORKER}.worker.zone.local`);
    const director = await TestMachine.start('i-0fffffffffffffff0.director.zone.local');
    for (const machine of [worker, director]) await logs.run('zonewright-journal-sender.service', machine);
    await logs.run('zonewright-pod-logs.service', worker);
    worker.logFromContainer('default_web-g2-7_u1', 'web', 'first words of web');
    worker.logFromContainer('default_web-g2-8_u2', 'redis', '{"level":"error","message":"no room"}');
    worker.logFromContainer('default_web-admin-g1-7_u3', 'web-admin', 'another service');
    worker.logFromContainer('kube-system_coredns-x7k2_u4', 'coredns', 'a name that nobody has');
    await director.write('etcd', 'the last words of etcd');
    await worker.write('kubelet', 'the last words of kubelet');
    const each = '^(first words|the last words|another service|a name|.*no room)';
    await until(
      'all lines are stored',
      10,
      async () => (await found('all', { grep: each })).length === 6,
      20,
    );
    // Pod metadata is attached about a second later.
    await until(
      'the lines are found by service',
      10,
      async () => (await found({ service: 'web' }, {})).length === 2,
      20,
    );
    // Stop the machines and delete their logs: searches must be served by the store alone.
    for (const machine of [worker, director]) await machine.stop();
  });
  after(() => logs?.stop());

  async function search(source: LogSource, filter: LogFilter, machines?: ReadonlyMap<string, string>) {
    const lines: LogLine[] = [];
    const query = { whose: source, wish: filter, ...(machines && { machines }) };
    await streamStoredLogs(logs.store, query, (line) => lines.push(line), never);
    return lines.toSorted((a, b) => a.at.localeCompare(b.at));
  }
  const found = async (source: LogSource, filter: LogFilter): Promise<string[]> =>
    (await search(source, filter)).map(textOf);

  test('can be searched by machine, service, instance and text', async () => {
    assert.deepEqual(await found({ machine: WORKER }, { grep: 'last words' }), [
      'kubelet: the last words of kubelet',
    ]);
    assert.deepEqual(await found({ machine: WORKER, unit: 'web@*' }, {}), []);
    assert.deepEqual((await found({ service: 'web' }, {})).toSorted(), [
      'web@7: first words of web',
      'web@8/redis: {"level":"error","message":"no room"}',
    ]);
    assert.deepEqual(await found({ service: 'web', instance: 7 }, { grep: '^first' }), [
      'web@7: first words of web',
    ]);
    for (const grep of ['(?i)FIRST (words|news)', '(?i)Words', 'w[o]rds of web$'])
      assert.deepEqual(await found({ service: 'web' }, { grep }), ['web@7: first words of web'], grep);
    assert.deepEqual(await found({ service: 'web' }, { grep: 'stdout' }), []);
    assert.equal((await found('all', { tail: 1, grep: 'last words' })).length, 1);
  });

  test('show the machine and time of each line in a zone-wide search', async () => {
    const names = new Map([[WORKER, 'worker-0']]);
    const lines = await search('all', { grep: 'words', since: 10 * MINUTE }, names);
    assert.deepEqual(lines.map(textOf).toSorted(), [
      'i-0fffffffffffffff0/etcd: the last words of etcd',
      'web@7: first words of web',
      'worker-0/kubelet: the last words of kubelet',
    ]);
    for (const { at } of lines) assert.ok(Math.abs(Date.parse(at) - Date.now()) < 5 * MINUTE, at);
  });

  test('can be followed until the caller aborts', async (t) => {
    const machine = await TestMachine.start('i-0b.worker.zone.local');
    t.after(() => machine.stop());
    await logs.run('zonewright-journal-sender.service', machine);
    const stopping = new AbortController();
    const received: string[] = [];
    const filter = { follow: true, grep: 'news' } as const;
    const following = streamStoredLogs(
      logs.store,
      { whose: 'all', wish: filter },
      (line) => received.push(textOf(line)),
      stopping.signal,
    );
    await machine.write('kubelet', 'news of today');
    await until('the line arrives', 30, async () => received.length > 0, 20);
    stopping.abort();
    await following;
    assert.deepEqual(received, ['kubelet: news of today']);
  });

  test('reject an invalid pattern with the log store’s error', async () => {
    await assert.rejects(found('all', { grep: '(?=lookahead)' }), (error) => {
      assert.ok(error instanceof ClientError);
      assert.match(error.message, /^Cannot search the logs: .*\(\?=/);
      return true;
    });
  });

  test('cannot be read through the ingestion endpoint', async () => {
    const response = await fetch(`http://${logs.gate}/select/logsql/query?query=*`);
    assert.equal(response.status, 403);
  });
});

/** Returns incompressible log lines from `days` ago, in journald's export format. */
function dayBefore(days: number): string {
  const at = (Date.now() - days * DAY) * 1_000;
  return Array.from({ length: 5_000 }, () => {
    const noise = Array.from({ length: 20 }, () => Math.random().toString(36).slice(2)).join('');
    return `__REALTIME_TIMESTAMP=${at}\n_HOSTNAME=i-0a.worker.zone.local\nMESSAGE=${days} ${noise}\n\n`;
  }).join('');
}

test('the oldest logs are deleted at the disk limit, and the store exports metrics to alert on', async (t) => {
  const logs = await TestLogs.start({ 'maxDiskSpaceUsageBytes=4GB': 'maxDiskSpaceUsageBytes=1MB' });
  t.after(() => logs.stop());
  for (const days of [4, 3, 2, 1]) {
    const headers = { 'content-type': 'application/vnd.fdo.journal' };
    const body = dayBefore(days);
    const response = await fetch(`http://${logs.gate}/insert/journald/upload`, {
      method: 'POST',
      headers,
      body,
    });
    assert.equal(response.status, 200);
  }
  const daysLeft = async () => {
    const days = new Set<string>();
    const query = { whose: 'all', wish: { since: 9 * DAY } } as const;
    await streamStoredLogs(logs.store, query, ({ text }) => days.add(text.slice(0, 1)), never);
    return [...days].toSorted().join();
  };
  await until('the oldest logs are deleted', 40, async () => (await daysLeft()) === '1,2', 20);
  const scrape = await Scrape.of(logs.store);
  assert.ok(scrape.names.has('vl_data_size_bytes') && scrape.names.has('vl_storage_is_read_only'));
  assert.equal(scrape.value('vl_max_disk_space_usage_bytes'), 1_000_000);
});
