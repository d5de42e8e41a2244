/** The metrics and logs of a real worker process, with a real Temporal server and an AWS emulator that throttles. */
import { PutObjectCommand } from '@aws-sdk/client-s3';
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { MetricsExporter, serveMetrics } from '../../clients/metrics/exporter.ts';
import { listOperations } from '../../planning/runs/operations.ts';
import { loadContext } from '../../connections/contexts.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { zonewright } from '../clients/cli/cli.ts';
import { activeZone } from '../domain/zone-fixtures.ts';
import { startPrometheus } from './prometheus.ts';
import { Scrape } from './scrape.ts';
import { openEnvironment, type Environment } from './environment.ts';
import { startWorker } from './worker.ts';
import { untilValue, deadlineMs } from '../waiting.ts';

const BUCKET = 'workers-store';
const DASHBOARD = join(import.meta.dirname, '../../examples/monitoring/dashboard.json');

interface Panel {
  readonly title: string;
  readonly targets: readonly { readonly expr: string }[];
}
interface Series {
  readonly value: readonly [at: number, value: string];
}

suite('a worker', () => {
  let toys: Environment['toys'];
  let cloud: Environment['cloud'];
  let close: Environment['close'];
  before(async () => {
    ({ toys, cloud, close } = await openEnvironment(BUCKET));
  });
  after(() => close());

  test("exports AWS request metrics along with the Temporal SDK's metrics", async (t) => {
    const throttled = { kind: 'throttle' } as const;
    await cloud.front.fault({
      match: { service: 'ec2', action: 'DescribeVpcs', times: 2 },
      effect: throttled,
    });
    const address = `127.0.0.1:${await findFreeLocalPort()}`;
    const worker = await startWorker(['--metrics', address], toys.env);
    t.after(() => worker.stop());
    const { code, stderr } = await zonewright(['op', 'clean-up'], { env: toys.env });
    assert.equal(code, 0, stderr + worker.log());
    const scraped = await Scrape.of(address);
    const vpcs = { service: 'EC2', action: 'DescribeVpcs' };
    const requests = (outcome: string) =>
      scraped.value('zonewright_aws_requests_total', { ...vpcs, outcome });
    assert.deepEqual([requests('throttled'), requests('ok')], [2, 1]);
    assert.equal(scraped.value('zonewright_aws_request_seconds_count', vpcs), 3);
    assert.equal(scraped.value('zonewright_aws_request_seconds_bucket', { ...vpcs, le: '30' }), 3);
    assert.equal(scraped.value('temporal_workflow_completed', { workflow_type: 'CleanUp' }), 1);

    // A workflow task that fails repeatedly is what the alert "OperationBroken" detects.
    const broken = { workflowId: 'broken', taskQueue: TASK_QUEUES.workflows };
    const handle = await toys.client.workflow.start('NoSuchOperation', broken);
    await untilValue(
      () => Scrape.of(address),
      (scrape) =>
        (scrape.value('temporal_workflow_task_execution_failed', { workflow_type: 'NoSuchOperation' }) ?? 0) >
        1,
    );
    await handle.terminate();
  });

  test('logs failures as JSON lines with the operation and attempt', async (t) => {
    const denied = { kind: 'error', code: 'ServiceUnavailable', status: 503 } as const;
    await cloud.front.fault({ match: { service: 'ec2', action: 'DescribeVpcs', times: 2 }, effect: denied });
    const worker = await startWorker([], toys.env);
    t.after(() => worker.stop());
    const { code, stderr } = await zonewright(['op', 'clean-up'], { env: toys.env });
    assert.equal(code, 0, stderr + worker.log());
    assert.equal(await worker.stop(), 0);
    const lines = worker.log().trimEnd().split('\n');
    const said = lines.map((line) => JSON.parse(line) as Readonly<Record<string, unknown>>);
    assert.ok(said.every(({ time, level, message }) => time && level && message));
    // The SDK also warns if the CLI exits while one of its progress queries is being answered.
    const failed = said.filter(
      ({ level, message }) => level !== 'INFO' && !String(message).startsWith('Query not found'),
    );
    const known = { operation: 'clean-up-toy', type: 'CleanUp', activity: 'records.complete' };
    assert.deepEqual(
      failed.map(({ operation, type, activity, attempt }) => ({ operation, type, activity, attempt })),
      [1, 2].map((attempt) => ({ ...known, attempt })),
      worker.log(),
    );
    assert.match(String(failed[0]?.['error']), /ServiceUnavailable/);
  });

  test('provides data for every panel of the example dashboard', { timeout: deadlineMs(180) }, async (t) => {
    const Body = JSON.stringify(activeZone({}));
    await cloud.clients.s3.send(new PutObjectCommand({ Bucket: BUCKET, Key: manifestKey('zone03'), Body }));
    await toys.startWorker();
    const asking = await toys.start({ approval: true, zone: 'zone03' });
    const waiting = await toys.start({ wait: { giveUpMs: 600_000, progressMs: 600_000 } }, (toy) =>
      toy.fail('toy.settled', { type: 'NotYet', retryable: true, nextDelayMs: 1_000 }),
    );
    await untilValue(
      () => listOperations(toys.client, { limit: 10 }),
      (found) => found.filter(({ said }) => said?.question ?? said?.waits.length).length === 2,
    );
    await toys.stopWorker();
    t.after(() => Promise.all([asking, waiting].map(({ handle }) => handle.terminate())));

    Object.assign(process.env, toys.env);
    const exporter = `127.0.0.1:${await findFreeLocalPort()}`;
    const session = { client: toys.client, context: loadContext() };
    const server = await serveMetrics(new MetricsExporter(session, assert.fail), exporter);
    t.after(() => server.close());
    const address = `127.0.0.1:${await findFreeLocalPort()}`;
    const worker = await startWorker(['--metrics', address], toys.env);
    t.after(() => worker.stop());
    const ask = await startPrometheus(t, { exporter, worker: address });
    const broken = { workflowId: 'broken-too', taskQueue: TASK_QUEUES.workflows };
    const failing = await toys.client.workflow.start('NoSuchOperation', broken);
    t.after(() => failing.terminate());

    const { panels } = JSON.parse(readFileSync(DASHBOARD, 'utf8')) as { panels: Panel[] };
    const empty = async (): Promise<string[]> => {
      await cloud.front.fault({
        match: { service: 'ec2', action: 'DescribeVpcs', times: 1 },
        effect: { kind: 'throttle' },
      });
      const { code, stderr } = await zonewright(['op', 'clean-up'], { env: toys.env });
      assert.equal(code, 0, stderr);
      const checks = panels.flatMap(({ title, targets }) =>
        targets.map(async ({ expr }) => {
          // Grafana would replace these variables with the displayed time range.
          const query = new URLSearchParams({ query: expr.replaceAll(/\$__\w+/g, '5m') }).toString();
          const { data } = await ask<{ data: { result: Series[] } }>(`query?${query}`);
          return data.result.some(({ value: [, value] }) => Number.isFinite(Number(value))) ? [] : [title];
        }),
      );
      return (await Promise.all(checks)).flat();
    };
    assert.ok(panels.length > 10);
    await untilValue(empty, (titles) => titles.length === 0, 120);
  });

  test('exits if its metrics address is in use, and names the address', async () => {
    const taken = new URL(cloud.front.url).host;
    const refusal = new RegExp(`ended with 1:[^]*Cannot serve metrics at "${taken}"`);
    await assert.rejects(startWorker(['--metrics', taken], toys.env), refusal);
  });
});
