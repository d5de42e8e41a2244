import { ClientError } from '../../connections/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { ParsedShortInput, OperationResult } from '../../domain/operations.ts';
import { planOperation } from '../plan-operation.ts';
import type { OperationRequest } from '../request.ts';
import type { PlanningOptions, RequestDependencies } from '../sources.ts';
import { formatTable } from '../text/table.ts';
import type { ZoneLeftovers } from '../leftovers/unfinished-work.ts';

/**
 * Plans a clean-up after terminated or timed-out operations. Their resources are deleted only if `remove` is set. What they
 * have left in a zone is then removed by further operations, each with a plan of its own.
 */
export async function prepare(
  sources: RequestDependencies,
  { remove = false }: ParsedShortInput<'CleanUp'>,
  { searchesZones, cadence }: PlanningOptions,
): Promise<OperationRequest[]> {
  const request = cleanUpRequest(sources, remove);
  if (!searchesZones) return [request];
  if (cadence !== undefined)
    throw new ClientError('usage', 'Cannot schedule a clean-up with --zones: its plans need an approval', {
      expectation: 'either --every or --zones',
    });
  const { findZoneLeftovers } = await import('../leftovers/unfinished-work.ts');
  const found = await findZoneLeftovers({ client: await sources.temporal(), context: sources.context });
  const others: OperationRequest[] = [];
  for (const { type, input, command } of remove ? found.work : []) {
    try {
      const other = await planOperation(sources, type, input);
      if (other.already === undefined) others.push(other);
    } catch (error) {
      found.warnings.push(`cannot plan "${command}": ${reasonOf(error)}`);
    }
  }
  const inZones = zonesText(found, remove);
  const uncordon = found.cordons.slice(0, MAX_CORDONS);
  const withZones: OperationRequest<'CleanUp'> = {
    ...request,
    plan: `${request.plan}\n${inZones}`,
    document: { ...request.document, zones: found },
    input: { ...request.input, ...(remove && uncordon.length > 0 && { uncordon }) },
    done: (result) => cleanedText(result, inZones),
  };
  return [withZones, ...others];
}

/** Keeps the input small. The next clean-up finds the others. */
const MAX_CORDONS = 50;

function cleanUpRequest({ context }: RequestDependencies, remove: boolean): OperationRequest<'CleanUp'> {
  const environment = context.environment.name;
  const what = 'resources left by operations that were terminated or timed out';
  return {
    type: 'CleanUp',
    id: `clean-up-${environment}`,
    question: remove ? `Remove ${what}?` : `List ${what}?`,
    plan: `write missing operation records, then ${remove ? 'remove' : 'list'} ${what}`,
    destroys: remove ? [what] : [],
    document: { environment, remove },
    hash: remove ? 'remove' : 'report',
    input: { environment, remove },
    done: (result) => cleanedText(result, 'The zones were not searched: add --zones'),
  };
}

function zonesText({ work, cordons, warnings }: ZoneLeftovers, remove: boolean): string {
  const lines = [
    ...cordons.map(({ zone, node, operation }, at) => {
      const end = remove && at < MAX_CORDONS ? 'this clean-up undoes that' : '--remove undoes that';
      return `${operation} has left ${node} of ${zone} cordoned; ${end}`;
    }),
    ...work.map(({ what, command }) => `${what}; ${remove ? 'next comes' : 'to end that, run'} "${command}"`),
    ...warnings.map((text) => `warning: ${text}`),
  ];
  return lines.length > 0 ? lines.join('\n') : 'No zone, join, removal or change of a service is half done';
}

const KEEP_REASONS: Readonly<Record<string, string>> = {
  kept: 'a user chose to keep its resources instead of rolling back',
  unknown: 'it may still be running, so its resources are not removed',
};

const NOT_UNDONE =
  'Images and backups stay until "image gc" and the retention rules delete them. To finish an interrupted update, upgrade, restore or rotation, run it again.';

function cleanedText({ cutOff, left, removed }: OperationResult<'CleanUp'>, inZones: string): string {
  if (cutOff.length === 0) return `No operation was terminated or timed out\n${inZones}`;
  const rows = cutOff.map(({ operation, outcome, zone }) => [
    operation,
    outcome,
    zone === undefined ? (KEEP_REASONS[outcome] ?? '') : `its resources belong to ${zone}`,
  ]);
  const lines = [formatTable(['operation', 'ended', ''], rows), ''];
  if (removed > 0) lines.push(`removed: ${removed}`);
  for (const { kind, id, operation = '', because } of left)
    lines.push(`left by ${operation}: ${kind} ${id}${because === undefined ? '' : ` (${because})`}`);
  if (left.length === 0) lines.push('There are no leftover resources to remove outside of zones');
  return [...lines, inZones, NOT_UNDONE].join('\n');
}
