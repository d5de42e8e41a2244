/** Tests diagrams of zones and operations. At any size, all text stays inside the image and none overlaps. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import type { ZoneOverview } from '../../../clients/overview/zone.ts';
import { drawPlan } from '../../../clients/pictures/plan.ts';
import { textWidth } from '../../../clients/pictures/svg.ts';
import { drawTimeline, type OperationDocument } from '../../../clients/pictures/timeline.ts';
import { drawZone } from '../../../clients/pictures/zone.ts';
import { machineChangesInUpdate } from '../../../planning/updates/update-plan.ts';
import { examples } from '../../../docs/pictures/examples.ts';
import type { StepView } from '../../../domain/explain.ts';
import { machineNames } from '../../../domain/zone/state/zone-manifest.ts';
import { zoneEndpoints } from '../../../domain/zone/layout/endpoints.ts';
import { planUpdate } from '../../../domain/plans/zone/update.ts';
import { nodeUserData } from '../../../machine/node-user-data.ts';
import { activeZone as madeZone } from '../../workflows/decisions/zones.ts';
import { activeZone, zoneSpec } from '../../domain/zone-fixtures.ts';

interface Box {
  readonly words: string;
  readonly left: number;
  readonly right: number;
  readonly top: number;
  readonly bottom: number;
}

const TEXT = /<text x="([\d.]+)" y="([\d.]+)" font-size="(\d+)"[^>]*?(?:text-anchor="(\w+)"[^>]*)?>([^<]*)</g;

function textsOf(picture: string): Box[] {
  return [...picture.matchAll(TEXT)].map(([, x = '', y = '', size = '', anchor = 'start', words = '']) => {
    const plain = words.replaceAll(/&\w+;/g, '&');
    const width = textWidth(plain, Number(size));
    const left = Number(x) - { start: 0, middle: width / 2, end: width }[anchor as 'start'];
    return { words, left, right: left + width, top: Number(y) - 0.75 * Number(size), bottom: Number(y) };
  });
}

function assertReadable(picture: string): void {
  const [, width = '', height = ''] = /width="(\d+)" height="(\d+)"/.exec(picture) ?? [];
  const texts = textsOf(picture);
  assert.equal(texts.length, picture.split('<text').length - 1);
  for (const [at, one] of texts.entries()) {
    const isInside = one.left >= 0 && one.right <= Number(width) && one.bottom <= Number(height);
    assert.ok(isInside, `"${one.words}" is outside the image`);
    const over = texts
      .slice(at + 1)
      .find(
        ({ left, right, top, bottom }) =>
          left < one.right && one.left < right && top < one.bottom && one.top < bottom,
      );
    assert.equal(over, undefined, `"${one.words}" and "${over?.words}" overlap`);
  }
}

/** Draws a zone with `count` worker nodes, where worker-N runs N instances. */
function picture(count: number, nat: 'single' | 'per-availability-zone', publicPorts: number[]): string {
  const manifest = activeZone({
    workers: [{ instanceType: 'm6i.12xlarge', count }],
    network: { nat },
    border: { instanceType: 't3.small', publicPorts },
  });
  const machines = machineNames(manifest).map((machine) => {
    const [role = '', number = ''] = machine.split('-');
    const instances = Array.from({ length: Number(number) }, (_, at) => ({
      service: 'web',
      instance: `a-service-with-a-long-name@${at}`,
      ready: at !== 3,
    }));
    const node = { node: machine, instanceId: machine, cordoned: number === '2', pods: 1, instances };
    return {
      machine,
      role,
      instanceId: 'i-0123456789abcdef0',
      state: 'running',
      instanceType: 'm6i.12xlarge',
      privateIp: '',
      publicIp: '',
      launchedAt: '',
      kubernetes: role === 'worker' ? node : null,
    };
  });
  const border = `border.${manifest.domain}`;
  const urls = [
    `http://${border}/web/`,
    'http://a.very.long.name.of.a.service.example.com/',
    `tcp://${border}:7000`,
  ];
  const web = { service: 'web', instances: 'web@1', version: '1', count: 1, ready: 1, urls };
  const overview: ZoneOverview = {
    health: 'healthy',
    versions: { kubernetes: '1.36.3' },
    addresses: zoneEndpoints(manifest),
    machines,
    services: [web],
    backups: { last: null, proven: null },
    operations: [],
    unseen: [],
  };
  return drawZone(manifest, overview);
}

test('a zone diagram shows machines, their instances, ingress and egress', () => {
  const small = picture(2, 'single', [80, 443]);
  assertReadable(small);
  for (const words of [
    'us-east-1a',
    'worker-1',
    '/web/ → web',
    'TCP 7000 → web',
    'NAT gateway a',
    'TCP 80, 443',
  ])
    assert.ok(
      textsOf(small).some((one) => one.words === words),
      words,
    );
  // One arrow into the border, one out of the NAT gateway, and one from each private subnet to that gateway.
  assert.equal(small.split('marker-end').length - 1, 5);
});

test('a plan diagram shows the change to each machine', () => {
  const manifest = madeZone().manifest!;
  const spec = zoneSpec({
    border: { instanceType: 't3.large' },
    workers: [{ instanceType: 'm6i.large', count: 1 }],
  });
  const update = planUpdate(manifest, { spec, imageId: manifest.imageId }, nodeUserData);
  const drawn = drawPlan(spec, machineChangesInUpdate(update, manifest));
  assertReadable(drawn);
  const words = textsOf(drawn).map((text) => text.words);
  const changeOf = (machine: string) =>
    words.slice(words.indexOf(machine)).find((one) => /^([+±−] |unchanged)/.test(one));
  assert.deepEqual(['director-0', 'border-0', 'worker-0', 'worker-1'].map(changeOf), [
    'unchanged',
    '± replaced',
    '− deleted',
    '+ created',
  ]);
});

test('the diagram of a large zone is readable', () => {
  assertReadable(
    picture(
      60,
      'per-availability-zone',
      Array.from({ length: 20 }, (_, at) => 30_000 + at),
    ),
  );
});

const START = Date.parse('2026-11-22T17:37:25Z');
const at = (seconds: number): string => new Date(START + seconds * 1_000).toISOString();

function shown(seconds: number): OperationDocument {
  const step = (state: StepView['state'], from: number, to?: number): StepView => ({
    step: `${state}-${from}`,
    summary: `${'creating something '.repeat(8)}<${state}>`,
    state,
    ...(state === 'waiting' ? {} : { startedAt: at(from * seconds) }),
    ...(to === undefined ? {} : { endedAt: at(to * seconds) }),
    ...(state === 'failed' ? { error: `CloudRefused: ${'there is no room '.repeat(20)}\\nevidence` } : {}),
  });
  const decision = { question: 'failed-1', choice: 'retry', actor: 'alice', reason: 'it has room again' };
  return {
    operation: {
      id: 'create-zone03',
      runId: 'x',
      operation: 'create-zone03.c2ca84dc',
      type: 'CreateZone',
      zone: 'zone03',
      actor: 'alice@example.com',
      state: 'running',
      startedAt: at(0),
    },
    steps: [
      step('done', 0, 0.1),
      step('failed', 0.1, 0.5),
      step('undone', 0.2, 0.6),
      step('running', 0.7),
      step('waiting', 0),
    ],
    explanation: {
      operation: 'create-zone03',
      type: 'CreateZone',
      actor: 'alice',
      reason: '',
      startedAt: at(0),
      state: 'waiting',
      headline: '',
      youCan: [],
      waits: [{ what: 'the machine to boot', since: at(0.7 * seconds) }],
      retries: [
        {
          activity: 'instance.create',
          attempt: 4,
          type: 'CloudUnavailable',
          error: 'no capacity',
          since: at(0.8 * seconds),
        },
      ],
      decisions: [0.3, 0.31, 0.6].map((part) => ({ ...decision, at: at(part * seconds) })),
    },
  };
}

for (const [span, seconds] of Object.entries({
  'a second': 1,
  minutes: 400,
  hours: 20_000,
  weeks: 3_000_000,
}))
  test(`the timeline of an operation that takes ${span} shows steps, waits, retries and decisions`, () => {
    const drawn = drawTimeline(shown(seconds), START + seconds * 1_000);
    assertReadable(drawn);
    const all = textsOf(drawn).map(({ words }) => words);
    for (const words of [
      /^waiting for the machine/,
      /^instance\.create, attempt 4/,
      /^no capacity/,
      /^alice decided: retry/,
      /^it has room again \(failed-1\)/,
    ])
      assert.ok(
        all.some((one) => words.test(one)),
        String(words),
      );
  });

test('the diagrams in the docs are current (to update them: node docs/pictures/examples.ts)', () => {
  for (const [file, drawn] of examples()) {
    assertReadable(drawn);
    // `assert.equal` would print both SVG files on failure.
    assert.ok(drawn === readFileSync(file, 'utf8'), file);
  }
});
