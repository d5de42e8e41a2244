import { withAws } from '../../connections/aws.ts';
import { rewordForDisplay } from '../../domain/compat/display-text.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import {
  labelsText,
  planLabels,
  labelChangesSchema,
  type LabelPlan,
} from '../../domain/zone/operations/label.ts';
import { readZoneStateForManifest } from '../services/zone-state.ts';
import { formatTable } from '../../clients/terminal/output.ts';
import { findActiveZone } from '../zones/find-zone.ts';
import { findMachine } from '../zones/machines.ts';
import { assertBordersSupportOperation } from '../zones/releases.ts';
import { operationRequest, type OperationRequest } from '../request.ts';
import type { RequestDependencies } from '../sources.ts';

/**
 * Plans a change of node labels, given in kubectl syntax.
 *
 * @param given each `key=value`, or `key-` to remove a label
 * @throws {InvalidInput} for labels that Kubernetes rejects or that are reserved
 */
export const prepareLabelNode = async (
  sources: RequestDependencies,
  zone: string,
  name: string,
  given: readonly string[],
): Promise<OperationRequest<'LabelNode'>> => prepareLabelChanges(sources, zone, name, labelsOf(given));

/** Plans a change of node labels. @param changes the new value of each label; null removes it */
export async function prepareLabelChanges(
  { context }: RequestDependencies,
  zone: string,
  name: string,
  changes: Readonly<Record<string, string | null>>,
): Promise<OperationRequest<'LabelNode'>> {
  const labels = parse(labelChangesSchema, changes, 'the labels');
  const manifest = await findActiveZone(zone, context);
  await assertBordersSupportOperation(context, manifest, { type: 'LabelNode' });
  const { bucket } = context.store;
  const { machine } = findMachine(manifest, name);
  const zoneState = await withAws(context, (aws) => readZoneStateForManifest(aws, bucket, manifest));
  const plan = planLabels(manifest, zoneState, { machine, labels });
  const { environment, domain, hash, admission: _, ...document } = plan;
  return operationRequest({
    type: 'LabelNode',
    id: `label-${plan.zone}-${machine}`,
    question: `Label ${machine} of ${domain}?`,
    plan: planText(plan),
    document: { ...document, environment, domain, hash },
    hash,
    input: { environment, zone: plan.zone, bucket, machine, labels },
    done: () => `${machine} is labelled: ${labelsText(labels)}`,
  });
}

function labelsOf(given: readonly string[]): Record<string, string | null> {
  const read = given.map((text): [string, string | null] => {
    const at = text.indexOf('=');
    if (at > 0) return [text.slice(0, at), text.slice(at + 1)];
    if (at < 0 && /.-$/.test(text)) return [text.slice(0, -1), null];
    const expected = 'key=value, or key- to remove a label';
    throw new InvalidInput('the labels', [{ path: 'label', value: text, expected }]);
  });
  const keys = read.map(([key]) => key);
  const duplicate = keys.find((key, at) => keys.indexOf(key) !== at);
  if (duplicate !== undefined)
    throw new InvalidInput('the labels', [
      { path: 'label', value: duplicate, expected: 'each label key only once' },
    ]);
  return Object.fromEntries(read);
}

function planText({ machine, domain, labels, before, services, hash }: LabelPlan): string {
  const shown = (value: string | null = null) => (value === null ? '(none)' : value || '""');
  const rows = Object.entries(labels).map(([key, value]) => [key, shown(before[key]), shown(value)]);
  return [
    `label ${machine} of ${domain}, plan ${hash.slice(0, 12)}`,
    formatTable(['label', 'current', 'new'], rows),
    ...Object.entries(services).map(([service, what]) => `${service} ${rewordForDisplay(what)}`),
  ].join('\n');
}
