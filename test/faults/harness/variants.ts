/** Wrappers that tests put around a Temporal worker's activities. */
import { createAwsClients } from '../../../activities/cloud/aws/clients.ts';
import { createZoneLockCheckCache, createFencingTokenReader } from '../../../activities/cloud/fences.ts';
import { createActivitiesForResourceKind } from '../../../activities/runtime/handler-activities.ts';
import { vpcHandler } from '../../../activities/network/vpc-handlers.ts';
import type { ZonewrightContext } from '../../../connections/contexts.ts';
import { workerSettings, type AnyActivities } from '../../../workers/host.ts';
import { mapActivities, twice } from './twice.ts';

export type Wrap = (activities: AnyActivities, context: ZonewrightContext) => AnyActivities;

/** Deliberately broken: the VPC handler never finds the VPCs that it created, and neither does the sweep. */
const blind: Wrap = (activities, context) => {
  const clients = createAwsClients({ ...context.aws, requestTimeoutMs: workerSettings.requestTimeoutMs });
  const seesNothing = { ...vpcHandler(clients), describe: () => Promise.resolve([]) };
  const readFence = createFencingTokenReader(clients.s3, context.store.bucket);
  const broken: AnyActivities = {
    ...createActivitiesForResourceKind('vpc', seesNothing, {
      ...workerSettings,
      permits: createZoneLockCheckCache(readFence),
    }),
    sweep: () => Promise.resolve({ left: [], againAfterMs: 1 }),
  };
  return mapActivities(activities, (name, run) => broken[name] ?? run);
};

export const VARIANTS = {
  plain: (activities) => activities,
  twice,
  blind,
  'blind-twice': (activities, context) => twice(blind(activities, context)),
} as const satisfies Record<string, Wrap>;

export type Variant = keyof typeof VARIANTS;
export const isVariant = (name: string): name is Variant => name in VARIANTS;
