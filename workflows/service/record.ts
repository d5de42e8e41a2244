import { CancellationScope } from '@temporalio/workflow';
import type { InPlaceServiceChange } from '../../domain/plans/service/change.ts';
import { needsCredentialOrSecretMounts } from '../../domain/services/kubernetes/node-mounts.ts';
import {
  credentialsOf,
  generationsOf,
  secretsOf,
  type Generation,
  type RecordedService,
} from '../../domain/services/state/record.ts';
import { committedVersionOf } from '../../domain/services/state/committed.ts';
import type { RollPlan } from '../../domain/plans/service/roll.ts';
import { isEqualJson } from '../../domain/hash.ts';
import { scheduleMutation, scheduleReadOnlyActivity } from '../runtime/activities.ts';
import type { Operation } from '../runtime/operation.ts';
import { SHORT_ACTIVITY_OPTIONS, STATE_WRITE_ACTIVITY_OPTIONS } from '../runtime/retries.ts';

type ServiceDetails = Pick<
  RecordedService,
  | 'spec'
  | 'version'
  | 'committed'
  | 'definition'
  | 'placement'
  | 'formerCredentials'
  | 'formerSecrets'
  | 'formerBundle'
>;

/** Keeps the zone's `services.json` up to date during a change, and corrects it after a rollback. */
export interface ServicesRecorder {
  /** Records a service's old and new generations before a roll. If the roll fails, what actually runs is recorded. */
  beginRoll(plan: RollPlan): Promise<void>;
  /**
   * Records the new placement before an adjustment, so that newly used nodes get the service's credentials and secrets.
   * After a failure, the actual state is recorded.
   */
  beginAdjustment(change: InPlaceServiceChange): Promise<void>;
  /** Records the finished change as a new revision of the service. It stays even if the operation fails later. */
  finish(plan: Settled): Promise<void>;
  /** Writes the given entries to `services.json`, keyed by service name. `null` removes a service. */
  note(services: Readonly<Record<string, ServiceEntry | null>>): Promise<void>;
  /** Like `note`, and adds a revision for each service. */
  revise(services: Readonly<Record<string, ServiceEntry | null>>): Promise<void>;
}

type Settled = Pick<RollPlan, 'service' | 'spec' | 'next' | 'definition'> & Pick<ServiceDetails, 'placement'>;

export type ServiceEntry = ServiceDetails & { readonly generations: readonly Generation[] };

export function createServicesRecorder(
  operation: Operation,
  { zone, bucket }: { readonly zone: string; readonly bucket: string },
  recorded: Readonly<Record<string, RecordedService>>,
): ServicesRecorder {
  /** Services being changed, each with its roll plan, or `undefined` for an adjustment. */
  const open = new Map<string, RollPlan | undefined>();
  const { actor, actorName = actor, reason } = operation.input;
  const write = async (services: Readonly<Record<string, ServiceEntry | null>>, revised = {}) => {
    const at = new Date().toISOString();
    const summary = `recording the state of ${Object.keys(services).join(', ')}`.slice(0, 200);
    const entries = Object.fromEntries(
      Object.entries(services).map(([name, one]) => [
        name,
        one && { ...storedFields(one), operation: operation.id, at },
      ]),
    );
    operation.requireZoneLock();
    // `services.json` must match what is running, even if the operation is paused, aborted or not approved yet.
    await CancellationScope.nonCancellable(() =>
      scheduleMutation['services.note']({ bucket, zone, at, services: entries, ...revised }, operation, {
        ...STATE_WRITE_ACTIVITY_OPTIONS,
        summary,
      }),
    );
  };
  const note: ServicesRecorder['note'] = (services) => write(services);
  const detailsDuringRoll = (plan: RollPlan): ServiceDetails => {
    const before = recorded[plan.service];
    return {
      ...detailsOfNext(plan),
      committed: before && before.committed !== null ? committedVersionOf(before) : null,
      formerCredentials: before ? credentialsOf(before) : [],
      formerSecrets: before ? secretsOf(before) : [],
      formerBundle: before?.formerBundle ?? before?.spec.from?.bundle,
    };
  };
  operation.afterFailure(async () => {
    for (const [service, plan] of open) {
      const summary = `describing ${service}`;
      const found = await scheduleReadOnlyActivity['service.look'](
        { service },
        { ...SHORT_ACTIVITY_OPTIONS, summary },
        zone,
      );
      const { generations, definition } = found;
      const isThere = generations.some(({ generation }) => generation === plan?.next.generation);
      const details = plan && isThere ? detailsDuringRoll(plan) : recorded[service];
      const left = details && generations.length > 0 ? { ...details, generations } : null;
      await note({ [service]: left && definition ? { ...left, definition } : left });
    }
  });
  const revise: ServicesRecorder['revise'] = (services) =>
    write(services, { revisedBy: { actor: actorName, reason } });
  return {
    note,
    revise,
    beginRoll: async (plan) => {
      open.set(plan.service, plan);
      await note({ [plan.service]: { ...detailsDuringRoll(plan), generations: [...plan.old, plan.next] } });
    },
    beginAdjustment: async ({ service, spec, placement, placedAt }) => {
      open.set(service, undefined);
      const before = recorded[service];
      if (before === undefined || !needsCredentialOrSecretMounts(spec) || isEqualJson(placement, placedAt))
        return;
      await note({ [service]: { ...before, placement } });
    },
    finish: async (plan) => {
      open.delete(plan.service);
      const settled = { ...detailsOfNext(plan), generations: [plan.next] };
      await revise({ [plan.service]: settled });
    },
  };
}

const detailsOfNext = ({ spec, next, definition, placement }: Settled): ServiceDetails => ({
  spec,
  placement,
  version: next.version,
  definition: { ...definition, publicNames: [...definition.publicNames] },
});

const storedFields = ({
  spec,
  version,
  committed,
  definition,
  placement,
  formerCredentials = [],
  formerSecrets = [],
  formerBundle,
  generations,
}: ServiceEntry) => ({
  spec,
  version,
  definition,
  ...(committed === undefined ? {} : { committed }),
  ...(placement === undefined ? {} : { placement }),
  ...(formerCredentials.length === 0 ? {} : { formerCredentials }),
  ...(formerSecrets.length === 0 ? {} : { formerSecrets }),
  ...(formerBundle === undefined ? {} : { formerBundle }),
  generations: generationsOf(generations),
});
