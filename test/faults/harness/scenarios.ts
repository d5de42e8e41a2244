/** How the harness starts CreateZone, BakeAmi and DestroyZone. */
import { ListHostedZonesByNameCommand } from '@aws-sdk/client-route-53';
import { join } from 'node:path';
import { withAws } from '../../../connections/aws.ts';
import { borderTemporalEndpoint } from '../../../connections/contexts.ts';
import { listImages, removeImage } from '../../../planning/images/catalog.ts';
import { readZoneManifest } from '../../../planning/zones/zone-manifests.ts';
import { readZoneSpec } from '../../../planning/zones/read-spec.ts';
import type { OperationType } from '../../../domain/operations.ts';
import { hashOfDestroyPlan } from '../../../domain/plans/zone/destroy.ts';
import { planZone } from '../../../domain/plans/zone/create.ts';
import { zoneFactsSchema } from '../../../domain/zone/layout/facts.ts';
import { zoneName } from '../../../domain/zone/spec/zone-names.ts';
import type { ZoneSpec } from '../../../domain/zone/spec/spec.ts';
import { nodeUserData } from '../../../machine/node-user-data.ts';
import type { Laboratory } from './laboratory.ts';
import { smallBake, zoneImage } from './recipes.ts';
import type { Start } from './run.ts';

/** Prepares an operation and returns how to start it. `run` is a unique name for this run. */
export type Prepare = (lab: Laboratory, run: string) => Promise<Start>;

/**
 * Phases of concurrent operations, which take an empty account to one that has only images and records. Operations on
 * an existing zone are in `zone-rows.ts`.
 */
export const SCENARIO: readonly (readonly Prepare[])[] = [
  [(lab, run) => createZone(lab, run), smallBake],
  [destroyZone],
];

/** The workflow types of the scenario. Those that work on an existing zone are in `ZONE_ROWS`. */
export const SCENARIO_TYPES = ['CreateZone', 'BakeAmi', 'DestroyZone'] as const satisfies OperationType[];

/** Deletes the images that the scenario leaves. */
export const clearImages = ({ context }: Laboratory): Promise<void> =>
  withAws(context, async (aws) => {
    const small = (await listImages(aws)).filter(({ recipe }) => recipe === 'small');
    for (const image of small) await removeImage(aws, image);
  });

const ZONE_FILE = join(import.meta.dirname, '../../../examples/zone.yaml');

export const createZone: Prepare = (lab, run) => prepareCreate(lab, run, {});

/** Creates a second zone next to the example zone. */
export const createOtherZone: Prepare = (lab, run) => prepareCreate(lab, run, { zone: 9 });

async function prepareCreate(lab: Laboratory, run: string, other: Partial<ZoneSpec>): Promise<Start> {
  const { context, state } = lab;
  const { environment, store } = context;
  const [read, imageId] = await Promise.all([readZoneSpec(ZONE_FILE), zoneImage(lab)]);
  const spec = { ...read.spec, ...other };
  const parents = await withAws(context, ({ route53 }) =>
    route53.send(new ListHostedZonesByNameCommand({ DNSName: environment.domain })),
  );
  const facts = zoneFactsSchema.parse({
    accountId: state.accountId,
    bucket: store.bucket,
    imageId,
    environmentHostedZoneId: parents.HostedZones?.[0]?.Id?.replace('/hostedzone/', ''),
    temporal: borderTemporalEndpoint(context),
  });
  const plan = planZone(spec, facts, nodeUserData);
  return {
    type: 'CreateZone',
    workflowId: `harness-create-${run}`,
    own: [plan.zone, plan.hash.slice(0, 8), run],
    input: {
      actor: 'harness',
      onFailure: 'roll-back',
      approvedPlan: plan.hash,
      environment: plan.environment,
      zone: plan.zone,
      spec,
      facts,
    },
  };
}

export async function destroyZone(lab: Laboratory, run: string): Promise<Start> {
  const { spec } = await readZoneSpec(ZONE_FILE);
  return prepareDestroy(lab, zoneName(spec.zone), run);
}

/** @param zone name of any zone that has a manifest */
export async function prepareDestroy({ context }: Laboratory, zone: string, run: string): Promise<Start> {
  const { bucket } = context.store;
  const manifest = await withAws(context, (aws) => readZoneManifest(aws, bucket, zone));
  if (manifest === undefined) throw new Error(`Cannot destroy zone "${zone}": it has no manifest`);
  return {
    type: 'DestroyZone',
    workflowId: `harness-destroy-${run}`,
    own: [zone, run],
    input: {
      actor: 'harness',
      onFailure: 'roll-back',
      approvedPlan: hashOfDestroyPlan(manifest),
      environment: manifest.environment,
      zone,
      bucket,
    },
  };
}
