/** Helpers that start operations on an existing zone. */
import { withAws } from '../../../connections/aws.ts';
import { readZoneManifest } from '../../../planning/zones/zone-manifests.ts';
import type { OperationType } from '../../../domain/operations.ts';
import type { ZoneManifest } from '../../../domain/zone/state/zone-manifest.ts';
import type { Laboratory } from './laboratory.ts';
import type { Start } from './run.ts';

export type StartOnZone = Omit<Start, 'type'>;

export interface ZoneStep {
  /** The last history event at which an abort is sure to succeed. Default: half of the events. */
  readonly abortBy?: number;
  readonly type: OperationType;
  /** @param run a unique name for this run */
  readonly prepare: (lab: Laboratory, zone: string, run: string) => Promise<StartOnZone>;
}

export async function manifestOf({ context }: Laboratory, zone: string): Promise<ZoneManifest> {
  const manifest = await withAws(context, (aws) => readZoneManifest(aws, context.store.bucket, zone));
  if (manifest === undefined) throw new Error(`Cannot use zone "${zone}": it has no manifest`);
  return manifest;
}

export const startOn = (
  { zone, environment }: Pick<ZoneManifest, 'zone' | 'environment'>,
  run: string,
  verb: string,
  input: Start['input'],
): StartOnZone => ({
  workflowId: `harness-${verb}-${run}`,
  own: [run],
  input: { actor: 'harness', onFailure: 'roll-back', environment, zone, ...input },
});
