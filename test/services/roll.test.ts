/** Rolls in a simulated zone. However a roll is interrupted, no request may be lost. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { WorkflowFailedError, type WorkflowHandle } from '@temporalio/client';
import type { Explanation, OperationProgress } from '../../domain/explain.ts';
import { parse } from '../../domain/input/parse.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { credentialsOf } from '../../domain/services/state/record.ts';
import type { ApplyServicesResult, RollResult } from '../../domain/operations/services.ts';
import { isExhaustive, sampled } from '../sampling.ts';
import { ServiceHarness } from './harness.ts';
import { ModelZone } from './model.ts';
import { untilValue } from '../waiting.ts';

const N = 3;
const MAX_EVENTS = 2_000;
const options = rollOptionsSchema.parse({ soakSeconds: 1, giveUpSeconds: 60 });

/** When to abort a roll: the step, and the delay in milliseconds after it starts. */
const MOMENTS = [
  ['start', 0],
  ['start', 400],
  ['announce', 0],
  ['withdraw', 0],
  ['withdraw', 300],
  ['withdraw', 700],
  ['stop', 0],
  ['stop', 100],
  ['watch', 0],
  ['watch', 500],
] as const;

suite('rolls in a model of a zone', { concurrency: 6 }, () => {
  let lab: ServiceHarness<ModelZone>;
  before(async () => {
    lab = await ServiceHarness.open(new ModelZone());
  });
  after(() => lab.close());

  const specOf = (service: string, image: string) =>
    parse(
      servicesSchema,
      {
        [service]: {
          num_instances: N,
          drain_seconds: 20,
          // The old instances stop before the soak, so that an abort has to start them again.
          strategy: { keep_old_instances: false, error_threshold: 'off' },
          // Each version has different credentials.
          service_credentials: [{ name: image.replace(':', '-') }],
          public_endpoints: [{ name: service, port: lab.zone.port, scheme: 'http' }],
          containers: [{ name: 'web', image, port: lab.zone.port }],
        },
      },
      'test',
    )[service]!;

  const roll = (service: string, image: string, more: Partial<typeof options> = {}) =>
    lab.change({ service, spec: specOf(service, image), options: { ...options, ...more } });
  /** Starts a service with instances 1 to N. */
  const begin = async (service: string) => {
    await (await roll(service, 'web:1')).result();
    assert.deepEqual(
      lab.zone.routed(service).toSorted((one, other) => one - other),
      [1, 2, 3],
    );
  };
  const assertNoLoss = (service: string) => {
    const mine = lab.zone.losses.filter(
      (loss) => loss.startsWith(`${service}/`) || loss.startsWith('the model'),
    );
    assert.deepEqual(mine, []);
    assert.ok((lab.zone.fewest.get(service) ?? 0) >= N, `fewest announced: ${lab.zone.fewest.get(service)}`);
  };
  /** The names of the credentials that are currently signed. */
  const signed = (service: string) =>
    credentialsOf(lab.recorded[service]!).map((credentials) => credentials.map(({ name }) => name).join());
  const assertRolledBack = (service: string) => {
    assert.deepEqual(signed(service), ['web-1']);
    assert.deepEqual(
      lab.zone.routed(service).toSorted((one, other) => one - other),
      [1, 2, 3],
    );
    assert.deepEqual(
      lab.recorded[service]?.generations.map(({ first, count }) => [first, count]),
      [[1, N]],
    );
    assertNoLoss(service);
  };

  test('a roll continues the instance numbers, never drops below capacity, and updates the record', async () => {
    await begin('plain');
    const handle = await roll('plain', 'web:2');
    const result = (await handle.result()) as RollResult;
    assert.deepEqual([result.instances, result.stopped, result.cut], ['plain@4…6', 'plain@1…3', []]);
    assert.deepEqual(
      lab.zone.routed('plain').toSorted((one, other) => one - other),
      [4, 5, 6],
    );
    assert.deepEqual(
      lab.recorded['plain']?.generations.map(({ generation, first }) => [generation, first]),
      [[2, 4]],
    );
    assertNoLoss('plain');
    const { historyLength } = await handle.describe();
    assert.ok(historyLength < MAX_EVENTS, `${historyLength} events`);
    await assert.rejects(
      (
        await lab.start('RollingServiceUpdate', 'roll-plain', {
          service: 'plain',
          spec: specOf('plain', 'web:2'),
          options,
        })
      ).result(),
      (error) => failureOf(error, 'Conflict', /3 instances of version .* are already running/),
    );
  });

  test('scaling up and down keeps the other instances, and an abort restores the previous count', async () => {
    await begin('scaled');
    const { spec } = lab.recorded['scaled']!;
    const scale = async (num_instances: number, abortIn?: string) => {
      const before = lab.zone.routed('scaled').length;
      const handle = await lab.change({ service: 'scaled', spec: { ...spec, num_instances }, options });
      if (abortIn !== undefined) {
        await untilStep(handle, abortIn);
        await handle.executeUpdate('abort', { args: [{ actor: 'bob', reason: 'because' }] });
        await assert.rejects(handle.result(), (error) =>
          failureOf(error, 'Aborted', /everything was undone/),
        );
      } else await handle.result();
      const [only, ...others] = lab.recorded['scaled']?.generations ?? [];
      assert.deepEqual([only?.generation, only?.first, others], [1, 1, []]);
      assertNoLoss('scaled');
      // Instances that were deregistered before an abort are back by now, and must not drop out again.
      lab.zone.fewest.delete('scaled');
      const { rounds } = lab.zone;
      await untilValue(async () => lab.zone.rounds > rounds + 6, undefined, 180, 10);
      const stay = abortIn === undefined ? num_instances : before;
      assert.equal(lab.zone.fewest.get('scaled'), stay);
      return lab.zone.routed('scaled').toSorted((one, other) => one - other);
    };
    assert.deepEqual(await scale(5, 'start'), [1, 2, 3]);
    assert.deepEqual(await scale(5), [1, 2, 3, 4, 5]);
    assert.deepEqual(await scale(3, 'withdraw'), [1, 2, 3, 4, 5]);
    assert.deepEqual(await scale(3, 'stop'), [1, 2, 3, 4, 5]);
    assert.deepEqual(await scale(3), [1, 2, 3]);
    assertNoLoss('scaled');
  });

  const chosen = isExhaustive
    ? MOMENTS
    : [sampled('abort early', MOMENTS.slice(0, 6)), sampled('abort late', MOMENTS.slice(6))];
  for (const [step, laterMs] of chosen.filter((moment) => moment !== undefined)) {
    const service = `abort-${step}-${laterMs}`;
    test(`an abort ${laterMs} ms into "${step}" restores the old instances before removing the new ones`, async () => {
      await begin(service);
      // The long soak time keeps the roll abortable, even on a slow machine.
      const handle = await roll(service, 'web:2', { soakSeconds: 30 });
      await untilStep(handle, step);
      await sleep(laterMs);
      await handle.executeUpdate('abort', { args: [{ actor: 'bob', reason: 'because' }] });
      await assert.rejects(handle.result(), (error) => failureOf(error, 'Aborted', /everything was undone/));
      assertRolledBack(service);
    });
  }

  test('a version that never becomes ready is rolled back at the deadline', async () => {
    await begin('bad');
    lab.zone.isBad = (pod) => pod.metadata?.name?.startsWith('bad-g2') === true;
    const handle = await roll('bad', 'web:2', { giveUpSeconds: 5 });
    await assert.rejects(handle.result(), (error) =>
      failureOf(
        error,
        'GaveUp',
        /^Gave up waiting for bad@4…6 to run and be healthy after 5\.0 s: waiting for 3 of 3 instances to run/,
      ),
    );
    assertRolledBack('bad');
  });

  test('a roll pauses and says why while the service has no registrations, and then continues', async () => {
    await begin('frozen');
    const handle = await roll('frozen', 'web:2');
    await untilStep(handle, 'withdraw');
    lab.zone.silent.add('frozen');
    assert.match(
      await untilValue(() => lostRegistrationsText(handle), undefined, 180, 10),
      /cannot be changed while it has no registered instance|^paused: /,
    );
    const before = lab.zone.routed('frozen');
    await sleep(1_000);
    assert.deepEqual(lab.zone.routed('frozen'), before);
    lab.zone.silent.delete('frozen');
    await handle.result();
    assert.deepEqual(
      lab.zone.routed('frozen').toSorted((one, other) => one - other),
      [4, 5, 6],
    );
    assertNoLoss('frozen');
  });

  test('a paused roll makes no progress until it is resumed', async () => {
    await begin('paused');
    const handle = await roll('paused', 'web:2');
    await untilStep(handle, 'withdraw');
    await handle.executeUpdate('pause', { args: [{ actor: 'bob', reason: 'lunch' }] });
    await sleep(2_000);
    const { steps } = await handle.query<OperationProgress>('progress');
    assert.ok(!steps.some((view) => view.step.startsWith('watch')));
    assert.deepEqual(signed('paused'), ['web-2', 'web-1'], 'an old instance may still be rescheduled');
    await handle.executeUpdate('resume', { args: [{ actor: 'bob', reason: 'fed' }] });
    await handle.result();
    assert.deepEqual(signed('paused'), ['web-2']);
    assertNoLoss('paused');
  });

  test('a roll is refused if another plan was approved or the image name is malformed', async () => {
    const spec = specOf('refused', 'web:1');
    const other = await lab.start('RollingServiceUpdate', 'roll-refused', {
      service: 'refused',
      spec,
      options,
      approvedPlan: 'x',
    });
    await assert.rejects(other.result(), (error) => failureOf(error, 'Declined', /plan x was approved/));
    const malformed = { ...spec, containers: [{ ...spec.containers[0], image: 'Web:1' }] };
    const wrong = await lab.start('RollingServiceUpdate', 'roll-refused', {
      service: 'refused',
      spec: malformed,
      options,
    });
    await assert.rejects(wrong.result(), (error) => failureOf(error, 'InvalidInput', /image: "Web:1"/));
    assert.deepEqual(lab.zone.routed('refused'), []);
    assert.equal(lab.recorded['refused'], undefined);
  });
});

suite('services.yml in a model of a zone', () => {
  let lab: ServiceHarness<ModelZone>;
  before(async () => {
    lab = await ServiceHarness.open(new ModelZone());
  });
  after(() => lab.close());

  test('apply starts and rolls services, and removes unlisted ones only with prune', async () => {
    const serviceOf = (image: string) => ({
      num_instances: N,
      drain_seconds: 20,
      public_endpoints: [],
      containers: [{ name: 'web', image, port: lab.zone.port }],
    });
    const apply = async (services: object, prune = false) => {
      const handle = await lab.apply(parse(servicesSchema, services, 'test'), options, prune);
      return (await handle.result()) as ApplyServicesResult;
    };
    const both = await apply({ a: serviceOf('web:1'), b: serviceOf('web:1') });
    assert.deepEqual(both.rolled, ['a@1…3', 'b@1…3']);
    const one = await apply({ a: serviceOf('web:2') });
    assert.deepEqual([one.rolled, one.stopped, one.left, one.removed], [['a@4…6'], ['a@1…3'], ['b'], []]);
    assert.deepEqual(
      lab.zone.routed('b').toSorted((one, other) => one - other),
      [1, 2, 3],
    );
    const adjusted = await apply({ a: { ...serviceOf('web:2'), min_available: 1 } });
    assert.deepEqual(adjusted.adjusted, ['a']);
    const pruned = await apply({ a: { ...serviceOf('web:2'), min_available: 1 } }, true);
    assert.deepEqual([pruned.unchanged, pruned.removed], [['a'], ['b']]);
    assert.deepEqual([lab.zone.routed('b'), Object.keys(lab.recorded)], [[], ['a']]);
    assert.deepEqual(lab.zone.losses, []);
  });
});

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

/** The message about lost registrations, from a wait or from the last failure of a pending activity. */
async function lostRegistrationsText(handle: WorkflowHandle): Promise<string | undefined> {
  const { waits } = await handle.query<Explanation>('explain');
  const { raw } = await handle.describe();
  const failures = (raw.pendingActivities ?? []).map(({ lastFailure }) => lastFailure?.message ?? '');
  return [...waits.map(({ what }) => what), ...failures].find((text) =>
    /an instance of frozen to register|"frozen" has lost all its registrations/.test(text),
  );
}

const untilStep = (handle: WorkflowHandle, step: string): Promise<true> =>
  untilValue(
    async () => {
      const { steps } = await handle.query<OperationProgress>('progress');
      return steps.some((view) => view.step.startsWith(step) && view.state === 'running') || undefined;
    },
    undefined,
    180,
    10,
  );

function failureOf(error: unknown, type: string, message: RegExp): true {
  assert.ok(error instanceof WorkflowFailedError, String(error));
  const cause = error.cause as { type?: string; message: string };
  assert.deepEqual([cause.type, message.test(cause.message)], [type, true], cause.message);
  return true;
}
