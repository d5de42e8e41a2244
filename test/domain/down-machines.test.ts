/** Which machines the zone watch suspects, in which state, and on the word of which sources. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isOutage } from '../../domain/zone/state/down-machines.ts';
import { machineStateText } from '../../domain/zone/state/witnesses.ts';
import { zoneNow, type Situation } from './watched-zone.ts';

const DIRECTORS = ['director-0', 'director-1', 'director-2'];
const NO_API = { lacks: 'an API server' } as const;
const notBack = (machine: string) => ({
  memory: { attempts: { [machine]: { instanceId: machine, restart: { at: 0, result: 'no help' } } } },
});

const ROWS: readonly (readonly [when: string, situation: Situation, suspects: readonly string[]])[] = [
  [
    'a stopped node is silent too',
    { off: { 'worker-1': 'stopped' }, silent: { border: ['worker-1'] } },
    ['worker-1 stopped'],
  ],
  [
    'a kubelet is not ready, which alone may be a fault of the node',
    { unready: { kubelets: ['worker-1'] } },
    [],
  ],
  [
    "a node fails EC2's checks, and only another kubelet is not ready",
    { silent: { EC2: ['worker-1'] }, unready: { kubelets: ['worker-2'], 'API server': ['worker-1'] } },
    ['worker-1 silent according to EC2'],
  ],
  [
    'a kubelet is not back from a restart',
    { ...notBack('worker-1'), unready: { kubelets: ['worker-1'] } },
    ['worker-1 not back since its restart according to Kubernetes'],
  ],
  [
    'the border cannot reach that node either, which is the same fault',
    { ...notBack('worker-1'), unready: { kubelets: ['worker-1'] }, silent: { border: ['worker-1'] } },
    ['worker-1 not back since its restart according to border'],
  ],
  [
    'Kubernetes has never heard of a new node',
    { seen: { unproven: ['worker-1'] }, silent: { border: ['worker-1'] } },
    ['worker-1 silent according to Kubernetes and border'],
  ],
  [
    "a restarted director's API server is the only one that is not ready",
    { ...notBack('director-1'), unready: { 'API server': ['director-1'] } },
    ['director-1 not back since its restart according to border'],
  ],
  [
    'one more API server is not ready, but the third is',
    { ...notBack('director-1'), unready: { 'API server': DIRECTORS.slice(1) } },
    ['director-1 not back since its restart according to border'],
  ],
  [
    'no API server is ready, which says nothing about a restarted director',
    { ...notBack('director-1'), ...NO_API, unready: { 'API server': DIRECTORS } },
    [],
  ],
  [
    "no API server is ready, and a director fails EC2's checks",
    { ...NO_API, silent: { EC2: ['director-1'] }, unready: { 'API server': DIRECTORS } },
    ['director-1 silent according to EC2 and border'],
  ],
  [
    "the only director's API server is not back from a restart",
    { size: [1, 1, 1], ...notBack('director-0'), ...NO_API, unready: { 'API server': ['director-0'] } },
    ['director-0 not back since its restart according to border'],
  ],
  ['a director without recorded certificates works', { seen: { uncertified: ['director-1'] } }, []],
  [
    'a border has no certificates',
    { seen: { uncertified: ['border-1'] } },
    ['border-1 not up since its launch'],
  ],
  [
    'a director has no certificates, and is silent',
    { seen: { uncertified: ['director-1'] }, silent: { border: ['director-1'] } },
    ['director-1 not up since its launch according to border'],
  ],
  [
    'the only border is new, and does not answer',
    { size: [1, 3, 9], lacks: 'a border', seen: { unproven: ['border-0'] } },
    ['border-0 not up since its launch according to border'],
  ],
  [
    "it also fails EC2's checks",
    { size: [1, 3, 9], lacks: 'a border', seen: { unproven: ['border-0'] }, silent: { EC2: ['border-0'] } },
    ['border-0 not up since its launch according to EC2 and border'],
  ],
  [
    "it answers, and only fails EC2's checks",
    { size: [1, 3, 9], seen: { unproven: ['border-0'] }, silent: { EC2: ['border-0'] } },
    ['border-0 silent according to EC2'],
  ],
  [
    'it is stopped',
    { size: [1, 3, 9], lacks: 'a border', seen: { unproven: ['border-0'] }, off: { 'border-0': 'stopped' } },
    ['border-0 stopped'],
  ],
  [
    'a new border is silent, and one source reports the other',
    { seen: { unproven: ['border-0'] }, silent: { discovery: ['border-0', 'border-1'] } },
    ['border-0 silent according to discovery', 'border-1 silent according to discovery'],
  ],
  [
    'the API answers although two of three directors are stopped, and a node is too',
    { off: { 'director-1': 'stopped', 'director-2': 'stopped', 'worker-1': 'stopped' } },
    [
      'director-1 off, while another etcd serves',
      'director-2 off, while another etcd serves',
      'worker-1 stopped',
    ],
  ],
  [
    'the API answers while one director is stopped, and one source reports another',
    { off: { 'director-1': 'stopped' }, silent: { border: ['director-2'] } },
    ['director-1 stopped', 'director-2 silent according to border'],
  ],
  [
    'two directors are stopped, and one source reports the third',
    { off: { 'director-1': 'stopped', 'director-2': 'stopped' }, silent: { border: ['director-0'] } },
    [
      'director-1 off, while another etcd serves',
      'director-2 off, while another etcd serves',
      'director-0 silent according to border',
    ],
  ],
  [
    'the report of the API is older than the stop of the only director',
    { size: [1, 1, 1], off: { 'director-0': 'stopped' } },
    ['director-0 stopped'],
  ],
  [
    'the list may be cut short, so that borders, directors and machines that are down come first',
    {
      off: { 'worker-5': 'stopped' },
      silent: { discovery: ['border-1', 'worker-1', 'worker-2'], border: ['worker-2'] },
    },
    [
      'border-1 silent according to discovery',
      'worker-5 stopped',
      'worker-2 silent according to border and discovery',
      'worker-1 silent according to discovery',
    ],
  ],
];

for (const [when, situation, expected] of ROWS)
  test(`the suspects when ${when}`, () =>
    assert.deepEqual(
      zoneNow(situation).suspects.map((one) => `${one.machine} ${machineStateText(one)}`),
      expected,
    ));

test('only the only border or director has a "soleRepair"', () => {
  const off = { 'border-0': 'stopped', 'worker-1': 'stopped' };
  const { suspects } = zoneNow({ off, seen: { soleRepairs: { 'border-0': 'replace' } } });
  assert.deepEqual(
    suspects.map((one) => Object.hasOwn(one, 'soleRepair') && one.soleRepair),
    ['replace', false],
  );
});

for (const [when, situation, expected] of [
  [
    'one of two borders and one of two nodes are stopped',
    { size: [2, 3, 2], off: { 'border-0': 'stopped', 'worker-0': 'stopped' } },
    false,
  ],
  ['no border answers', { lacks: 'a border' }, true],
  ['no API server answers', NO_API, true],
  ['the only border is stopped', { size: [1, 3, 9], off: { 'border-0': 'stopped' } }, true],
  ['the only node is stopped', { size: [2, 3, 1], off: { 'worker-0': 'stopped' } }, true],
  ['one source reports the only node', { size: [2, 3, 1], silent: { border: ['worker-0'] } }, false],
  ['the zone has no nodes in EC2', { size: [2, 3, 0] }, false],
] as const)
  test(`it is ${expected ? 'an' : 'no'} outage when ${when}`, () => {
    const { seen, suspects, health } = zoneNow(situation);
    assert.equal(isOutage(seen, suspects, health), expected);
  });
