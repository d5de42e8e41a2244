import { CancellationScope } from '@temporalio/workflow';
import type { Adjustment } from '../../domain/services/plan/change.ts';
import { needsItsNode } from '../../domain/services/kubernetes/node-mounts.ts';
import {
  credentialsOf,
  generationsOf,
  secretsOf,
  type Generation,
  type RecordedService,
} from '../../domain/services/state/record.ts';
import type { RollPlan } from '../../domain/services/plan/roll.ts';
import { isSame } from '../../domain/same.ts';
import { scheduleAct, scheduleLook } from '../runtime/activities.ts';
import { needsTurn } from '../runtime/early-approval.ts';
import type { Operation } from '../runtime/operation.ts';
import { LOOK, WRITE } from '../runtime/retries.ts';

type About = Pick<
  RecordedService,
  'spec' | 'version' | 'definition' | 'placement' | 'formerCredentials' | 'formerSecrets'
>;

/** Keeps `services.json` as the work goes, and as it was found where the work was undone. */
export interface ServicesKeeper {
  /** Writes what runs of a service while it is rolled; should the operation fail, it is looked up and written again. */
  begin(plan: RollPlan): Promise<void>;
  /**
   * Says that a service is about to change, and writes where it runs then: nodes that are new to it get its credentials and
   * secrets by that. It is looked up after a failure as well.
   */
  adjusts(change: Adjustment): Promise<void>;
  /** Writes that a service is as it was specified, which is a revision of it: no longer this operation's to undo. */
  settled(plan: Settled): Promise<void>;
  /** Writes something else about services; `null` forgets one. */
  note(services: Readonly<Record<string, Recorded | null>>): Promise<void>;
}

type Settled = Pick<RollPlan, 'service' | 'spec' | 'next' | 'definition'> & Pick<About, 'placement'>;

export type Recorded = About & { readonly generations: readonly Generation[] };

export function servicesKeeper(
  operation: Operation,
  { zone, bucket }: { readonly zone: string; readonly bucket: string },
  recorded: Readonly<Record<string, RecordedService>>,
): ServicesKeeper {
  /** Plans of rolls by service; none where the one that runs is changed. */
  const open = new Map<string, RollPlan | undefined>();
  const { actor, actorName = actor, reason } = operation.input;
  const write = async (services: Readonly<Record<string, Recorded | null>>, revised = {}) => {
    const at = new Date().toISOString();
    const summary = `writing what runs of ${Object.keys(services).join(', ')}`;
    const entries = Object.fromEntries(
      Object.entries(services).map(([name, one]) => [
        name,
        one && { ...withoutMore(one), operation: operation.id, at },
      ]),
    );
    needsTurn(operation);
    // Neither paused, aborted nor yet to be approved: what runs must be written down.
    await CancellationScope.nonCancellable(() =>
      scheduleAct('services.note', { bucket, zone, at, services: entries, ...revised }, operation, {
        ...WRITE,
        summary,
      }),
    );
  };
  const note: ServicesKeeper['note'] = (services) => write(services);
  const besideOld = (plan: RollPlan): About => {
    const before = recorded[plan.service];
    return {
      ...aboutNext(plan),
      formerCredentials: before ? credentialsOf(before) : [],
      formerSecrets: before ? secretsOf(before) : [],
    };
  };
  operation.afterFailure(async () => {
    for (const [service, plan] of open) {
      const summary = `looking what runs of ${service}`;
      const found = await scheduleLook('service.look', { service }, { ...LOOK, summary }, zone);
      const { generations, definition } = found;
      const isThere = generations.some(({ generation }) => generation === plan?.next.generation);
      const about = plan && isThere ? besideOld(plan) : recorded[service];
      const left = about && generations.length > 0 ? { ...about, generations } : null;
      await note({ [service]: left && definition ? { ...left, definition } : left });
    }
  });
  return {
    note,
    begin: async (plan) => {
      open.set(plan.service, plan);
      await note({ [plan.service]: { ...besideOld(plan), generations: [...plan.old, plan.next] } });
    },
    adjusts: async ({ service, spec, placement, placedAt }) => {
      open.set(service, undefined);
      const before = recorded[service];
      if (before === undefined || !needsItsNode(spec) || isSame(placement, placedAt)) return;
      await note({ [service]: { ...before, placement } });
    },
    settled: async (plan) => {
      open.delete(plan.service);
      const settled = { ...aboutNext(plan), generations: [plan.next] };
      await write({ [plan.service]: settled }, { revisedBy: { actor: actorName, reason } });
    },
  };
}

const aboutNext = ({ spec, next, definition, placement }: Settled): About => ({
  spec,
  placement,
  version: next.version,
  definition: { ...definition, publicNames: [...definition.publicNames] },
});

const withoutMore = ({
  spec,
  version,
  definition,
  placement,
  formerCredentials = [],
  formerSecrets = [],
  generations,
}: Recorded) => ({
  spec,
  version,
  definition,
  ...(placement === undefined ? {} : { placement }),
  ...(formerCredentials.length === 0 ? {} : { formerCredentials }),
  ...(formerSecrets.length === 0 ? {} : { formerSecrets }),
  generations: generationsOf(generations),
});
