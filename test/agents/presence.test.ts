import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { podSchema, type Pod } from '../../agents/host/pods.ts';
import { podRegistrationOf, gatePatch, isServing } from '../../agents/presence/pod.ts';
import { DrainTracker } from '../../agents/router/drain-tracker.ts';
import { readProcesses, type RouterProcess } from '../../agents/router/haproxy-process.ts';

interface Made {
  readonly ready?: string;
  readonly gate?: string;
  readonly leaving?: boolean;
  readonly withdrawn?: boolean;
  readonly labels?: Record<string, string>;
  readonly ports?: readonly object[];
  readonly ip?: string;
  readonly name?: string;
  readonly owner?: string;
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
}: Made = {}): Pod =>
  podSchema.parse({
    metadata: {
      namespace: 'default',
      name,
      uid: 'u',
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

suite('whether a pod serves, and what its gate is made to say', () => {
  const cases: readonly (readonly [what: string, made: Made, serving: boolean, gate: string | undefined])[] =
    [
      ['ready', {}, true, 'True'],
      ['ready, and said', { gate: 'True' }, true, undefined],
      ['not ready yet: a gate that says nothing is closed', { ready: 'False' }, false, undefined],
      ['ready no longer', { ready: 'False', gate: 'True' }, false, 'False'],
      ['withdrawn', { withdrawn: true, gate: 'True' }, false, 'False'],
      ['withdrawn, and said', { withdrawn: true, gate: 'False' }, false, undefined],
      ['announced again', { gate: 'False' }, true, 'True'],
      ['being deleted', { leaving: true, gate: 'True' }, false, 'False'],
    ];
  for (const [what, made, serving, gate] of cases) {
    test(what, () => {
      const pod = podOf(made);
      assert.equal(isServing(pod), serving);
      const patch = gatePatch(pod, new Date(0)) as
        { metadata: { uid: string }; status: { conditions: { status: string }[] } } | undefined;
      assert.equal(patch?.status.conditions[0]?.status, gate);
      if (patch) assert.equal(patch.metadata.uid, 'u');
    });
  }
});

suite('what is announced of a pod', () => {
  test('its address at the port that is named for it', () => {
    assert.deepEqual(podRegistrationOf(podOf()), { service: 'web', number: 7, address: '10.64.0.5:8080' });
  });
  for (const [made, reason] of [
    [{ labels: { ...LABELS, 'zonewright.dev/service': 'We b' } }, /label zonewright.dev\/service is "We b"/],
    [{ labels: { 'zonewright.dev/service': 'web' } }, /pod-index is ""/],
    [{ ports: [{ name: 'http', containerPort: 80 }] }, /no container has a port "serve"/],
    [{ ip: '' }, /it has no address/],
    [{ owner: '' }, /not instance 7 of a StatefulSet of "web"/],
    [{ owner: 'other-g2', name: 'other-g2-7' }, /not instance 7 of a StatefulSet/],
    [{ name: 'web-g2-8' }, /not instance 7 of a StatefulSet/],
  ] as const) {
    test(`not without: ${reason.source}`, () => {
      assert.match(String(podRegistrationOf(podOf(made))), reason);
    });
  }
});

suite('what processes of HAProxy route by', () => {
  test('pids are read from what the master says', () => {
    const answer = [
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
    assert.deepEqual(readProcesses(answer), { workers: ['20398'], former: ['20192', '20193'] });
    assert.throws(() => readProcesses(''), /cannot read what haproxy answers/);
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

  test('nor is it while an instance that was taken out still has connections, whichever process they are of', () => {
    const drained = new DrainTracker();
    const note = (revision: number, current: RouterProcess, ...former: RouterProcess[]) => {
      drained.update({ current, former }, revision);
      return drained.drained;
    };
    assert.equal(note(5, process('1', { a: 'in', b: 'in' })), 5);
    assert.equal(note(8, process('1', { a: 2, b: 'in' })), 5);
    assert.equal(note(9, process('1', { a: 1, b: 3 })), 5);
    assert.equal(note(9, process('1', { a: 0, b: 3 })), 8);
    // A reload leaves the process to end with its connections, also with those of before.
    assert.equal(note(12, process('2', { b: 'in' }), process('1', { a: 0, b: 3 })), 8);
    assert.equal(note(12, process('2', { b: 'in' }), process('1', { a: 0, b: 0 })), 9);
    assert.equal(note(12, process('2', { b: 'in' })), 12);
    // Back in, it is what shall be routed, whatever connections it has.
    assert.equal(note(13, process('2', { b: 1 })), 12);
    assert.equal(note(14, process('2', { b: 'in' })), 14);
  });

  test('of a process from before the agent nothing is known, so nothing is drained', () => {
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
