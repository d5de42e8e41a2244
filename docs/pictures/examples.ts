/**
 * Draws `zone.svg` and `timeline.svg` with the CLI's own drawing code: `node docs/pictures/examples.ts`.
 * The timeline shows a recorded history from the replay tests. A test fails if a picture is out of date.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ZoneOverview } from '../../clients/overview/zone.ts';
import { operationSummaryFromRecord, type OperationRecord } from '../../clients/runs/records.ts';
import { drawTimeline } from '../../clients/pictures/timeline.ts';
import { drawZone } from '../../clients/pictures/zone.ts';
import {
  listZoneMachines,
  withUnknownMachineState,
  type MachineView,
} from '../../planning/zones/machines.ts';
import { zoneEndpoints } from '../../domain/zone/layout/endpoints.ts';
import { activeZone } from '../../test/domain/zone-fixtures.ts';
import { recordedHistories } from '../../test/workflows/replay/histories.ts';

const RECORDED = 'NodeJoin-aborted';
const INSTANCES_BY_NODE: Readonly<Record<string, readonly string[]>> = {
  'worker-0': ['web@6', 'web@9', 'shop@1'],
  'worker-1': ['web@7', 'shop@2'],
  'worker-2': ['web@8', 'web@10', 'shop@3'],
};

function exampleZone(): string {
  const manifest = activeZone({ workers: [{ instanceType: 'm6i.large', count: 3 }] });
  const types: Readonly<Record<string, string>> = { border: 't3.small', director: 't3.medium' };
  const machines = withUnknownMachineState(listZoneMachines(manifest)).map((one, at): MachineView => {
    const instanceId = `i-0${(at + 11).toString(16).repeat(16)}`;
    const instances = (INSTANCES_BY_NODE[one.machine] ?? []).map((instance) => ({
      service: instance.split('@')[0] ?? '',
      instance,
      ready: true,
    }));
    const node = { node: one.machine, instanceId, cordoned: false, pods: instances.length, instances };
    const state = { state: 'running', instanceType: types[one.role] ?? 'm6i.large' };
    return { ...one, ...state, instanceId, kubernetes: one.role === 'worker' ? node : null };
  });
  const reach = { publicIps: ['203.0.113.10'], leavesBy: { a: '203.0.113.20' } };
  const addresses = { ...zoneEndpoints(manifest), ...reach };
  const service = (name: string, instances: string, count: number, url: string) => ({
    service: name,
    instances,
    version: '8f1c2ab0',
    count,
    ready: count,
    urls: [url],
  });
  const overview: ZoneOverview = {
    health: 'healthy',
    versions: { kubernetes: '1.36.3' },
    addresses,
    machines,
    services: [
      service('web', 'web@6…10', 5, `http://${addresses.name}/web/`),
      service('shop', 'shop@1…3', 3, 'http://shop.example.com/'),
    ],
    backups: { last: null, proven: null },
    operations: [],
    unseen: [],
  };
  return drawZone(manifest, overview);
}

function exampleTimeline(): string {
  const record = recordOf(RECORDED);
  const operation = operationSummaryFromRecord(record);
  const { steps } = record;
  return drawTimeline({ operation, steps, record }, Date.parse(operation.endedAt ?? ''));
}

/** Returns the last operation record that a recorded history wrote. */
function recordOf(name: string): OperationRecord {
  const events = recordedHistories().find((one) => one.name === name)?.history.events ?? [];
  const written = events.flatMap(({ activityTaskScheduledEventAttributes: scheduled }) =>
    scheduled?.activityType?.name === 'record.write' ? (scheduled.input?.payloads ?? []) : [],
  );
  const text = new TextDecoder().decode(written.at(-1)?.data ?? undefined);
  const { content } = JSON.parse(text) as { readonly content: OperationRecord };
  return content;
}

/** The SVG text of each picture, by file path. */
export const examples = (): ReadonlyMap<string, string> =>
  new Map([
    [join(import.meta.dirname, 'zone.svg'), exampleZone()],
    [join(import.meta.dirname, 'timeline.svg'), exampleTimeline()],
  ]);

if (import.meta.main) for (const [file, picture] of examples()) writeFileSync(file, picture);
