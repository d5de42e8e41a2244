/** Roll strategies, and the controls that a roll accepts in each phase. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { parse } from '../../domain/input/parse.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { waitForQuestion, control, explain, refusal, type Run } from '../workflows/toy-runtime.ts';
import { ServiceHarness } from './harness.ts';
import { ModelZone } from './model.ts';
import { TestPrometheus } from './prometheus.ts';
import { deadlineMs } from '../waiting.ts';

const PAGE = join(import.meta.dirname, '../../docs/reference/operations/services.md');

/** The phase of a roll, by the activity that is running. */
const PHASES: Readonly<Record<string, string>> = {
  'service.grow': 'starts new instances',
  'service.announced': 'registers new instances',
  'service-withdrawal.create': 'deregisters old instances',
  'service.drained': 'drains old instances',
  'service-shrink.create': 'stops old instances',
  'service.watch': 'waits for the soak time',
  'service.settle': 'deletes the old generation',
  'service-generation.delete': 'rolls back',
};
const CANARY = 'pauses at the canary';

type Operation = Pick<Run, 'handle'>;

/** The response to each control: `yes`, or the reason for refusing it. */
interface Answers {
  readonly pause: string;
  readonly abort: string;
  readonly decide: string;
}

const table = new Map(
  readFileSync(PAGE, 'utf8')
    .split('\n')
    .filter((line) => line.startsWith('| it '))
    .map((line) => line.split('|').map((cell) => cell.trim()))
    .map(([, phase = '', pause = '', abort = '', decide = '']) => [
      phase.slice('it '.length),
      { pause, abort, decide: decide === 'no' ? 'no question is open' : decide },
    ]),
);

suite('the strategy of a service', { timeout: deadlineMs(600) }, () => {
  let lab: ServiceHarness<ModelZone>;
  let prometheus: TestPrometheus;
  before(async () => {
    [lab, prometheus] = await Promise.all([ServiceHarness.open(new ModelZone()), TestPrometheus.start()]);
  });
  after(() => Promise.all([lab.close(), prometheus.stop()]));

  const roll = async (service: string, image: string, strategy?: object, count = 2) => {
    const containers = [{ name: 'web', image, port: lab.zone.port }];
    const written = { [service]: { num_instances: count, containers, strategy } };
    const spec = parse(servicesSchema, written, 'the test')[service]!;
    const options = rollOptionsSchema.parse({ soakSeconds: 1 });
    return { handle: await lab.change({ service, spec, options }) };
  };
  const continueRoll = (run: Operation, question: string) =>
    control(run, 'decide', { question, choice: 'continue' });

  /** Probes each control. An abort or an answer that would be accepted is not sent. */
  async function probeControls(run: Operation): Promise<Answers> {
    const { youCan, state } = await explain(run);
    const pause = state === 'undoing' ? await refusal(control(run, 'pause')) : 'yes';
    if (pause === 'yes') for (const name of ['pause', 'resume']) await control(run, name);
    return {
      pause,
      abort: youCan.includes('abort') ? 'yes' : await refusal(control(run, 'abort')),
      decide: youCan.includes('decide continue') ? 'yes' : await refusal(continueRoll(run, 'none')),
    };
  }

  test('each phase of a roll accepts the controls that the docs list for it', async () => {
    const seen = new Map<string, Answers>();
    await (await roll('told', 'web:1')).handle.result();
    const run = { handle: lab.client.workflow.getHandle('roll-told') };
    let aborts = false;
    lab.beforeActivity = async (activity) => {
      const phase = PHASES[activity];
      if (phase !== undefined && !seen.has(phase)) seen.set(phase, await probeControls(run));
      else if (aborts && activity === 'service.announced') await control(run, 'abort');
    };
    const { handle } = await roll('told', 'web:2', { canary: {}, keep_old_instances: false });
    const { id } = await waitForQuestion(run);
    seen.set(CANARY, await probeControls(run));
    await continueRoll(run, id);
    await handle.result();
    aborts = true;
    await assert.rejects((await roll('told', 'web:3', { keep_old_instances: false })).handle.result());
    lab.beforeActivity = async () => undefined;
    assert.deepEqual([...seen.keys()].toSorted(), [...table.keys()].toSorted());
    for (const [phase, answers] of seen)
      for (const name of ['pause', 'abort', 'decide'] as const) {
        const written = table.get(phase)?.[name].replace(/^no: /, '') ?? '';
        const matches = written === 'yes' ? answers[name] === 'yes' : answers[name].includes(written);
        assert.ok(matches, `${name} while it ${phase}: ${answers[name]}`);
      }
  });

  test('a metric gate that fails during the canary rolls it back before any old instance stops', async () => {
    const gate = { prometheus: prometheus.url, query: 'max(errors)', below: 2 };
    const strategy = { canary: { pause_seconds: 3_600 }, gate, on_failure: 'roll-back' };
    const routed = () => lab.zone.routed('gated').toSorted((one, other) => one - other);
    prometheus.errors = 0;
    await prometheus.has('errors');
    await (await roll('gated', 'web:1', strategy)).handle.result();
    const good = await roll('gated', 'web:2', strategy);
    const { id } = await waitForQuestion(good);
    assert.deepEqual(routed(), [1, 2, 3]);
    await continueRoll(good, id);
    await good.handle.result();
    assert.deepEqual(routed(), [3, 4]);
    const bad = await roll('gated', 'web:3', strategy);
    const question = await waitForQuestion(bad);
    prometheus.errors = 7;
    await prometheus.has('errors > 6');
    await continueRoll(bad, question.id);
    await assert.rejects(bad.handle.result(), ({ cause }: Error) => {
      assert.match((cause as Error).message, /max\(errors\) is 7, expected below 2.*everything was undone/);
      return true;
    });
    assert.deepEqual([routed(), lab.zone.losses], [[3, 4], []]);
  });

  test('surge 1 with max_unavailable 1 replaces instances in batches, and an abort restores them all', async () => {
    const service = 'tight';
    const strategy = { surge: 1, max_unavailable: 1 };
    const routed = () => lab.zone.routed(service).toSorted((one, other) => one - other);
    await (await roll(service, 'web:1', strategy, 4)).handle.result();
    lab.zone.fewest.delete(service);
    await (await roll(service, 'web:2', strategy, 4)).handle.result();
    assert.deepEqual(routed(), [5, 6, 7, 8]);
    const { handle } = await roll(service, 'web:3', strategy, 4);
    lab.beforeActivity = async (activity) => {
      if (activity === 'service-growth.create') await control({ handle }, 'abort');
    };
    await assert.rejects(handle.result(), ({ cause }: Error) => /everything was undone/.test(String(cause)));
    lab.beforeActivity = async () => undefined;
    assert.deepEqual([routed(), lab.zone.fewest.get(service), lab.zone.losses], [[5, 6, 7, 8], 3, []]);
  });

  test('a roll is rolled back completely even if a new instance becomes unready during a later batch', async () => {
    const service = 'ill';
    const strategy = { surge: 1 };
    await (await roll(service, 'web:1', strategy, 3)).handle.result();
    const { handle } = await roll(service, 'web:2', strategy, 3);
    let isSecond = false;
    lab.beforeActivity = async (activity) => {
      if (activity === 'service-growth.create') isSecond = true;
      if (activity !== 'service-withdrawal.create' || !isSecond) return;
      isSecond = false;
      await lab.zone.makeUnready(service, 4);
      await control({ handle }, 'abort');
    };
    await assert.rejects(handle.result(), ({ cause }: Error) => /everything was undone/.test(String(cause)));
    lab.beforeActivity = async () => undefined;
    assert.deepEqual(new Set(lab.zone.routed(service)), new Set([1, 2, 3]));
  });
});
