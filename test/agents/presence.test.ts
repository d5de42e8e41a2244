import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { ReconcileTrigger, runReconcileLoop } from '../../agents/discovery/reconcile-loop.ts';
import { ApiServerError } from '../../agents/host/kubernetes.ts';
import { podSchema, type Pod } from '../../agents/host/pods.ts';
import { ReadinessGates } from '../../agents/presence/gates.ts';
import { podRegistrationOf, readinessGatePatch, isServing } from '../../agents/presence/pod.ts';
import { DrainTracker } from '../../agents/router/drain-tracker.ts';
import { parseHaproxyProcesses, type RouterProcess } from '../../agents/router/haproxy-process.ts';

interface PodOptions {
  readonly ready?: string;
  readonly gate?: string;
  readonly leaving?: boolean;
  readonly withdrawn?: boolean;
  readonly labels?: Record<string, string>;
  readonly ports?: readonly object[];
  readonly ip?: string;
  readonly name?: string;
  readonly owner?: string;
  readonly uid?: string;
}
const LABELS = { 'zonewright.dev/service': 'web', 'apps.kubernetes.io/pod-index': '7' };
const podOf = ({
  ready = 'True',
  gate,
  leaving,
  withdrawn,
  labels,
  ports,
  ip = '10.64.0.5',
  name = 'web-g2-7',
  owner = 'web-g2',
  uid = 'u',
}: PodOptions = {}): Pod =>
  podSchema.parse({
    metadata: {
      namespace: 'default',
      name,
      uid,
      resourceVersion: '1',
      labels: labels ?? LABELS,
      ownerReferences: owner === '' ? [] : [{ kind: 'StatefulSet', name: owner, controller: true }],
      ...(leaving ? { deletionTimestamp: '2030-01-01T00:00:00Z' } : {}),
      ...(withdrawn ? { annotations: { 'zonewright.dev/withdrawn': 'roll-1' } } : {}),
    },
    spec: { containers: [{}, { ports: ports ?? [{ name: 'serve', containerPort: 8080 }] }] },
    status: {
      ...(ip === '' ? {} : { podIP: ip }),
      conditions: [
        { type: 'ContainersReady', status: ready },
        ...(gate === undefined ? [] : [{ type: 'zonewright.dev/serving', status: gate }]),
      ],
    },
  });

suite('patching readiness gates', () => {
  const named = (name: string, options: PodOptions = {}): Pod => podOf({ name, uid: name, ...options });
  /** Returns gates whose patches stay pending until the test settles them. */
  function pendingGates(signal: AbortSignal) {
    const sent: (PromiseWithResolvers<void> & { readonly pod: string | undefined })[] = [];
    const patch = (path: string): Promise<void> => {
      const pending = { ...Promise.withResolvers<void>(), pod: path.split('/').at(-2) };
      sent.push(pending);
      return pending.promise;
    };
    return {
      gates: new ReadinessGates({ patch }, signal),
      sent,
      names: () => sent.map(({ pod }) => pod).join(''),
    };
  }

  test('a pod that waits for its turn is patched only if it still needs it', async (t) => {
    const { gates, sent, names } = pendingGates(t.signal);
    const first = ['a', 'b', 'c', 'd'].map((name) => named(name));
    gates.reconcile([...first, named('e'), named('f'), named('g')]);
    assert.equal(names(), 'abcd');
    gates.reconcile([...first, named('f', { ready: 'False' }), named('g')]);
    for (const { resolve } of sent) resolve();
    await nextTurn();
    assert.equal(names(), 'abcdg');
  });

  test('a failed patch is retried, unless the pod is gone', async (t) => {
    t.mock.method(console, 'error', () => {});
    t.mock.timers.enable({ apis: ['setTimeout'] });
    const { gates, sent, names } = pendingGates(t.signal);
    gates.reconcile([named('a'), named('b')]);
    sent[0]?.reject(new ApiServerError('patch', 404, ''));
    sent[1]?.reject(new ApiServerError('patch', 503, ''));
    await nextTurn();
    assert.equal(names(), 'ab');
    t.mock.timers.tick(1_000);
    assert.equal(names(), 'abb');
  });
});

test('a paced loop rests between slow runs while changes keep arriving', async () => {
  const trigger = new ReconcileTrigger();
  const stopping = new AbortController();
  const starts: number[] = [];
  const loop = runReconcileLoop(
    { trigger, signal: stopping.signal, everyMs: 60_000, isPaced: true },
    async () => {
      if (starts.push(performance.now()) === 2) stopping.abort();
      trigger.fire();
      return sleep(80, undefined);
    },
  );
  await assert.rejects(loop, { name: 'AbortError' });
  const [first = 0, second = 0] = starts;
  assert.ok(second - first >= 220, `the second run began after ${second - first} ms`);
});

suite('serving state and readiness gate of a pod', () => {
  const cases: readonly (readonly [
    what: string,
    made: PodOptions,
    serving: boolean,
    gate: string | undefined,
  ])[] = [
    ['a ready pod serves and its gate is opened', {}, true, 'True'],
    ['a ready pod with an open gate needs no patch', { gate: 'True' }, true, undefined],
    [
      'a pod that is not ready yet needs no patch, because an unset gate is closed',
      { ready: 'False' },
      false,
      undefined,
    ],
    ['the gate is closed when a pod stops being ready', { ready: 'False', gate: 'True' }, false, 'False'],
    ['the gate is closed when a pod is deregistered', { withdrawn: true, gate: 'True' }, false, 'False'],
    [
      'a deregistered pod with a closed gate needs no patch',
      { withdrawn: true, gate: 'False' },
      false,
      undefined,
    ],
    ['the gate is opened when a pod is registered again', { gate: 'False' }, true, 'True'],
    [
      'a deregistered pod that is being deleted needs no patch',
      { withdrawn: true, leaving: true, gate: 'True' },
      false,
      undefined,
    ],
    ['the gate is closed when a pod is being deleted', { leaving: true, gate: 'True' }, false, 'False'],
  ];
  for (const [what, options, serving, gate] of cases) {
    test(what, () => {
      const pod = podOf(options);
      assert.equal(isServing(pod), serving);
      const patch = readinessGatePatch(pod, new Date(0)) as
        { metadata: { uid: string }; status: { conditions: { status: string }[] } } | undefined;
      assert.equal(patch?.status.conditions[0]?.status, gate);
      if (patch) assert.equal(patch.metadata.uid, 'u');
    });
  }
});

suite('pod registration', () => {
  test('uses the pod’s address and its port named "serve"', () => {
    assert.deepEqual(podRegistrationOf(podOf()), { service: 'web', number: 7, address: '10.64.0.5:8080' });
  });
  for (const [options, reason] of [
    [{ labels: { ...LABELS, 'zonewright.dev/service': 'We b' } }, /label zonewright.dev\/service is "We b"/],
    [{ labels: { 'zonewright.dev/service': 'web' } }, /pod-index is ""/],
    [{ ports: [{ name: 'http', containerPort: 80 }] }, /no container has a port "serve"/],
    [{ ip: '' }, /it has no address/],
    [{ owner: '' }, /not instance 7 of a StatefulSet of "web"/],
    [{ owner: 'other-g2', name: 'other-g2-7' }, /not instance 7 of a StatefulSet/],
    [{ name: 'web-g2-8' }, /not instance 7 of a StatefulSet/],
  ] as const) {
    test(`is refused with the reason: ${reason.source}`, () => {
      assert.match(String(podRegistrationOf(podOf(options))), reason);
    });
  }
});

suite('HAProxy processes and draining', () => {
  test('pids are parsed from the master’s process list', () => {
    const output = [
      '#<PID>          <type>          <reloads>       <uptime>        <version>      ',
      '20189           master          1 [failed: 0]   0d00h00m05s     2.6.12-1+deb12u4',
      '# workers',
      '20398           worker          0               0d00h00m01s     2.6.12-1+deb12u4',
      '# old workers',
      '20192           worker          1               0d00h00m05s     2.6.12-1+deb12u4',
      '20193           worker          2               0d00h00m05s     2.6.12-1+deb12u4',
      '# programs',
      '20300           prog            1               0d00h00m05s     -',
    ].join('\n');
    assert.deepEqual(parseHaproxyProcesses(output), { workers: ['20398'], former: ['20192', '20193'] });
    assert.throws(() => parseHaproxyProcesses(''), /cannot parse haproxy's response/);
  });

  const process = (pid: string, servers: Readonly<Record<string, 'in' | number>> = {}): RouterProcess => ({
    pid,
    description: 'x',
    servers: new Map(
      Object.entries(servers).map(([name, state]) => [
        name,
        {
          address: '10.64.0.5:80',
          isOut: state !== 'in',
          connections: state === 'in' ? 1 : state,
        },
      ]),
    ),
  });

  test('a revision is drained once no process routes by an older one', () => {
    const drained = new DrainTracker();
    const note = (current: string | undefined, former: string[], revision: number) => {
      const processes = former.map((pid) => process(pid));
      drained.update(
        { current: current === undefined ? undefined : process(current), former: processes },
        revision,
      );
      return [drained.revision, drained.drained, drained.isDraining];
    };
    assert.deepEqual(note('1', [], 5), [5, 5, false]);
    assert.deepEqual(note('1', [], 9), [9, 9, false]);
    assert.deepEqual(note('2', ['1'], 12), [12, 9, true]);
    assert.deepEqual(note('3', ['2', '1'], 15), [15, 9, true]);
    assert.deepEqual(note('3', ['2'], 15), [15, 12, true]);
    assert.deepEqual(note(undefined, ['2'], 20), [15, 12, true]);
    assert.deepEqual(note('3', [], 20), [20, 20, false]);
  });

  test('a revision is not drained while a removed instance still has connections in any process', () => {
    const drained = new DrainTracker();
    const note = (revision: number, current: RouterProcess, ...former: RouterProcess[]) => {
      drained.update({ current, former }, revision);
      return drained.drained;
    };
    assert.equal(note(5, process('1', { a: 'in', b: 'in' })), 5);
    assert.equal(note(8, process('1', { a: 2, b: 'in' })), 5);
    assert.equal(note(9, process('1', { a: 1, b: 3 })), 5);
    assert.equal(note(9, process('1', { a: 0, b: 3 })), 8);
    // After a reload the old process keeps its connections, including those to instances removed earlier.
    assert.equal(note(12, process('2', { b: 'in' }), process('1', { a: 0, b: 3 })), 8);
    assert.equal(note(12, process('2', { b: 'in' }), process('1', { a: 0, b: 0 })), 9);
    assert.equal(note(12, process('2', { b: 'in' })), 12);
    // The connections of an instance that is back in rotation do not delay the drain.
    assert.equal(note(13, process('2', { b: 1 })), 12);
    assert.equal(note(14, process('2', { b: 'in' })), 14);
  });

  test('nothing counts as drained while connections from before the agent started remain', () => {
    const drained = new DrainTracker();
    drained.update({ current: process('2'), former: [process('1')] }, 12);
    assert.deepEqual([drained.revision, drained.drained], [12, 0]);
    drained.update({ current: process('2', { a: 1 }), former: [] }, 12);
    assert.equal(drained.drained, 12);
    const next = new DrainTracker();
    next.update({ current: process('2', { a: 1 }), former: [] }, 12);
    assert.equal(next.drained, 0);
  });
});
