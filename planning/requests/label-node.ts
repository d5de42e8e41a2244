import { parse } from '../../domain/input/parse.ts';
import type { ParsedShortInput } from '../../domain/operations.ts';
import { labelsText, type LabelPlan } from '../../domain/plans/node/label.ts';
import { labelChangesSchema } from '../../domain/zone/spec/label-changes.ts';
import { formatTable } from '../text/table.ts';
import { findActiveZone } from '../zones/find-zone.ts';
import { findMachine } from '../zones/machines.ts';
import { assertSupportedZone } from '../zones/releases.ts';
import type { OperationRequest } from '../request.ts';
import type { RequestDependencies } from '../sources.ts';
import { computePlan } from '../compute-plan.ts';

/** Plans a change of node labels. @throws {InvalidInput} for labels that Kubernetes rejects or that are reserved */
export async function prepare(
  { context }: RequestDependencies,
  { zone, node: name, labels: changes }: ParsedShortInput<'LabelNode'>,
): Promise<OperationRequest<'LabelNode'>> {
  const labels = parse(labelChangesSchema, changes, 'the labels');
  const manifest = await findActiveZone(zone, context);
  await assertSupportedZone(context, manifest, 'LabelNode');
  const { bucket } = context.store;
  const { machine } = findMachine(manifest, name);
  const input = { environment: manifest.environment, zone: manifest.zone, bucket, machine, labels };
  const plan = await computePlan(context, 'LabelNode', input, { manifest: async () => manifest });
  const { environment, domain, hash, admission: _, ...document } = plan;
  return {
    type: 'LabelNode',
    id: `label-${plan.zone}-${machine}`,
    question: `Label ${machine} of ${domain}?`,
    plan: planText(plan),
    document: { ...document, environment, domain, hash },
    hash,
    input,
    done: () => `${machine} is labelled: ${labelsText(labels)}`,
  };
}

function planText({ machine, domain, labels, before, services, hash }: LabelPlan): string {
  const shown = (value: string | null = null) => (value === null ? '(none)' : value || '""');
  const rows = Object.entries(labels).map(([key, value]) => [key, shown(before[key]), shown(value)]);
  return [
    `label ${machine} of ${domain}, plan ${hash.slice(0, 12)}`,
    formatTable(['label', 'current', 'new'], rows),
    ...Object.entries(services).map(([service, what]) => `${service} ${what}`),
  ].join('\n');
}
