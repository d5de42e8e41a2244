/** Traces across all processes, from a CLI command to its AWS requests, as a collector receives them. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { zonewright } from '../clients/cli/cli.ts';
import { TraceReceiver } from './trace-receiver.ts';
import { openEnvironment, type Environment } from './environment.ts';
import { startWorker } from './worker.ts';

const BUCKET = 'traced-store';

suite('tracing', () => {
  let toys: Environment['toys'];
  let close: Environment['close'];
  before(async () => {
    ({ toys, close } = await openEnvironment(BUCKET));
  });
  after(() => close());

  test('links a command to its operation and its AWS requests', async (t) => {
    const receiver = await TraceReceiver.open(t);
    const env = { ...toys.env, ...receiver.env };
    const worker = await startWorker([], env);
    t.after(() => worker.stop());
    const { code, stderr } = await zonewright(['op', 'clean-up'], { env });
    assert.equal(code, 0, stderr + worker.log());
    await worker.stop();
    assert.deepEqual(receiver.pathTo('EC2.DescribeVpcs'), [
      'zonewright op clean-up',
      'StartWorkflow:CleanUp',
      'RunWorkflow:CleanUp',
      'RunActivity:records.complete',
      'EC2.DescribeVpcs',
    ]);
    // Work that no traced command started must not begin a trace of its own.
    const roots = receiver.spans.filter(({ parentSpanId = '' }) => parentSpanId === '');
    assert.deepEqual(
      roots.map(({ name }) => name),
      ['zonewright op clean-up'],
    );
    assert.deepEqual(
      receiver.spans.filter(({ status }) => status?.code === 2),
      [],
    );
  });

  test('does not affect a command if the collector is unreachable', async () => {
    const unreachable = { OTEL_EXPORTER_OTLP_ENDPOINT: 'http://127.0.0.1:1', OTEL_LOG_LEVEL: 'none' };
    const [traced, plain] = await Promise.all(
      [unreachable, {}].map((more) => zonewright(['context', 'list'], { env: { ...toys.env, ...more } })),
    );
    assert.equal(traced?.code, 0);
    assert.deepEqual(traced, plain);
  });
});
