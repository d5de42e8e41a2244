/** What an operation leaves of a service when it is kept or terminated, and the command that ends it. */
import { committedVersionOf, hasUnfinishedRoll } from './committed.ts';
import { formatServiceInstanceRange } from './instances.ts';
import type { Generation, RecordedService } from './record.ts';
import { hasNoDeployment } from '../spec/without-deployment.ts';

/** The traces of a change that has not ended, as a border sees them. */
export interface ChangeTraces {
  readonly hasTrafficSplit?: true;
  readonly hasPausedAutoscaler?: true;
  /** Set if a scale-up has not been committed. */
  readonly hasAddedInstances?: true;
  /** Set if instances were deregistered in order to be stopped. */
  readonly hasDeregisteredInstances?: true;
}

export interface ServiceLeftovers {
  readonly service: string;
  /** One phrase for each thing that is left. */
  readonly left: readonly string[];
  /** The command that ends all of it. */
  readonly command: string;
}

const TRACES: readonly (readonly [keyof ChangeTraces, string])[] = [
  ['hasTrafficSplit', 'a traffic split'],
  ['hasPausedAutoscaler', 'a paused autoscaler'],
  ['hasAddedInstances', 'added instances that were not committed'],
  ['hasDeregisteredInstances', 'deregistered instances'],
];

/** @param found what runs, if the zone has responded. No operation may be changing the service. */
export function serviceLeftovers(
  { zone, service }: { readonly zone: string; readonly service: string },
  stored: RecordedService,
  found?: ChangeTraces & { readonly generations: readonly Generation[] },
): ServiceLeftovers | undefined {
  const recorded = { ...stored, generations: [...(found ?? stored).generations] };
  const isRolling = hasUnfinishedRoll(recorded);
  const left = [
    ...(isRolling ? [unfinishedRollText(service, recorded)] : []),
    ...TRACES.flatMap(([trace, text]) => (found?.[trace] ? text : [])),
  ];
  if (left.length === 0 || (recorded.generations.length === 0 && !hasNoDeployment(stored.spec)))
    return undefined;
  // Without an unfinished roll, a rollback would go to the revision before the committed one.
  const verb = recorded.committed === null ? 'rm' : isRolling ? 'rollback' : 'restart';
  return { service, left, command: `zonewright service ${verb} ${zone} ${service}` };
}

function unfinishedRollText(service: string, recorded: RecordedService): string {
  if (recorded.committed === null) return 'a first deployment that was not committed';
  const { version } = committedVersionOf(recorded);
  const others = recorded.generations
    .filter((one) => one.count > 0 && one.version !== version)
    .map((one) => `${formatServiceInstanceRange(service, one)}, ${one.version}`);
  return others.length > 0 ? `a version that was not committed (${others.join('; ')})` : 'an unfinished roll';
}

export const formatServiceLeftovers = ({ service, left, command }: ServiceLeftovers): string =>
  `an operation on ${service} has left ${left.join(', ')}; to end that, run "${command}"`;
