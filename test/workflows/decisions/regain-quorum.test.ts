/** NodeReplace on a zone whose etcd has lost its quorum, while the etcd volumes are intact. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { directorsNeededForQuorum } from '../../../domain/plans/node/regain-quorum.ts';
import type { ObservedMachine } from '../../../domain/zone/state/control-plane.ts';
import { DEFAULT_REPLY, fails, inSequence } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import type { Run } from './run.ts';
import { activeZone } from './zones.ts';

const healthy = activeZone({ director: { instanceType: 't3.medium', count: 3, etcdVolume: {} } });
const instance = (slot: number): string => `machines/director-${slot}/instance`;
const director = (slot: number) => ({
  machine: `director-${slot}`,
  instanceId: healthy.idOf(instance(slot)),
});
const input = { ...director(0), together: [director(1)] };

function withStopped(...slots: number[]) {
  const world = healthy.copy();
  world.off = slots.map((slot) => director(slot).instanceId);
  return world;
}

const milestones = ({ cloud }: Run): string[] =>
  cloud.calls
    .map((call) => call.split(' ')[0] ?? '')
    .filter((name) =>
      ['instance.create', 'apiserver.ready', 'etcd.health', 'data-volume.delete'].includes(name),
    );

decisionTable({ type: 'NodeReplace', world: withStopped(0, 1, 2), input }, [
  {
    when: 'all three directors are down: two are launched before anything waits for etcd',
    then: 'done',
    check: (run) => {
      const health = ['apiserver.ready', 'etcd.health'];
      assert.deepEqual(milestones(run), ['instance.create', 'instance.create', ...health, ...health]);
    },
  },
  {
    when: 'etcd stays down: both new machines are kept',
    answers: { 'etcd.health': fails('GateFailed') },
    asks: { 'failure-1': 'roll-back' },
    then: 'GateFailed',
  },
  {
    when: 'the second director cannot be launched: the first and every volume are kept',
    answers: { 'instance.create': inSequence(DEFAULT_REPLY, fails('MachineFailed')) },
    asks: { 'failure-1': 'roll-back' },
    then: 'MachineFailed',
    gone: ['machines/director-1/certificates', instance(1)],
  },
  {
    when: 'a director is named twice',
    input: { together: [director(0)] },
    then: 'InvalidInput',
    changes: [],
  },
]);

decisionTable({ type: 'NodeReplace', world: withStopped(0, 2), input }, [
  {
    when: 'the other director runs again',
    then: 'Declined',
    message: /director-1 is running again/,
    changes: [],
  },
]);

test('chooses as few other directors as a majority needs', () => {
  const STATES = { r: 'running', s: 'stopped', t: 'terminated', x: 'terminated' } as const;
  /** One letter for each director. `x` has lost its volume too. */
  const needed = (letters: string, outages: number[] = []): string => {
    const directors = letters.split('').map((letter, slot): ObservedMachine => ({
      machine: `director-${slot}`,
      privateIp: '',
      state: STATES[letter as keyof typeof STATES],
      hasVolume: letter !== 'x',
    }));
    return directorsNeededForQuorum({ directors, borders: [], outages }, 'director-0')
      .map(({ machine }) => machine.slice(-1))
      .join('');
  };
  const expected = {
    t: '',
    trr: '',
    ttr: '',
    ttt: '1',
    tst: '2',
    txt: '2',
    txx: '',
    xtt: '',
    rtt: '',
    tttrr: '',
    ttttr: '1',
    ttttt: '12',
  };
  for (const [letters, others] of Object.entries(expected)) assert.equal(needed(letters), others, letters);
  assert.equal(needed('tts', [1]), '2');
});
