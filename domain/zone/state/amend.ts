/** In-place changes to a zone's resources, such as security group rules and DNS records. */
import { canonicalJson } from '../../hash.ts';
import { resolveOutputs, type PlannedStep } from '../../plan.ts';
import type { Kind, PlanOf } from '../../resources/index.ts';
import { resourceRefsByStep, type ManifestEntry, type ResourceRef } from './zone-manifest.ts';

/**
 * An in-place update of a resource: its manifest entry with the new settings in `plan` and the old ones in `former`. It
 * is written to the manifest before AWS is called, so that a later operation can finish an interrupted update.
 */
export type ResourceUpdate = ManifestEntry & { readonly ref: ResourceRef; readonly former: unknown[] };

/**
 * Returns the in-place update that gives a resource the settings `plan`, or `undefined` if it has them or is missing.
 */
export function planResourceUpdate(
  entry: ManifestEntry | undefined,
  plan: unknown,
): ResourceUpdate | undefined {
  if (entry?.ref === undefined) return undefined;
  const { ref, former = [] } = entry;
  const others = [...former, entry.plan].filter((one) => canonicalJson(one) !== canonicalJson(plan));
  return others.length === 0 ? undefined : { ...entry, ref, plan, former: others };
}

/** Returns the in-place updates that make existing resources match the planned steps. */
export const planResourceUpdates = (
  made: readonly ManifestEntry[],
  steps: readonly PlannedStep[],
): ResourceUpdate[] =>
  steps.flatMap(({ step, plan }) => {
    const entry = made.find((one) => one.step === step);
    return planResourceUpdate(entry, resolveOutputs(plan, resourceRefsByStep(made))) ?? [];
  });

/** Names what an update changes, e.g. `the IAM policy of borders`. */
export function describeUpdatedResource({ kind, step }: ResourceUpdate): string {
  const role = /(?:role|rules)-(.*)/.exec(step)?.[1];
  if (kind === 'role') return `the IAM policy of ${role}s`;
  return kind === 'dns-records' ? 'the DNS records' : `the security group rules of ${role}s`;
}

/** One line for each added or removed rule, port, permission or record, e.g. `+ in tcp 6379 from 0.0.0.0/0 (public)`. */
export function ruleDiffLines({ kind, plan, former }: ResourceUpdate): string[] {
  const linesOf = LINES_BY_KIND[kind] ?? securityGroupRuleLines;
  const now = linesOf(plan);
  const before = former.map(linesOf);
  return [
    ...now.filter((line) => before.some((lines) => !lines.includes(line))).map((line) => `+ ${line}`),
    ...[...new Set(before.flat())].filter((line) => !now.includes(line)).map((line) => `− ${line}`),
  ];
}

const LINES_BY_KIND: Readonly<Partial<Record<Kind, (plan: unknown) => string[]>>> = {
  'load-balancer': (plan) => (plan as PlanOf<'load-balancer'>).ports.map((port) => `tcp ${port}`),
  'dns-records': (plan) => (plan as PlanOf<'dns-records'>).records.map(({ name, type }) => `${name} ${type}`),
  role: (plan) =>
    (plan as PlanOf<'role'>).statements.flatMap(({ Action, Resource, Condition }) => {
      const condition = Condition === undefined ? '' : ` if ${canonicalJson(Condition)}`;
      return Resource.map((resource) => `${Action.join(', ')} on ${resource}${condition}`);
    }),
};

type Rules = PlanOf<'security-group-rules'>;

/** Formats each rule of a security group as one line, e.g. `in tcp 443 from 0.0.0.0/0 (public)`. */
export function securityGroupRuleLines(plan: unknown): string[] {
  const { ingress, egress } = plan as Rules;
  const line = (way: string, side: string) => (rule: Rules['ingress'][number]) => {
    const { protocol, fromPort, toPort, peer, description } = rule;
    const ports = toPort === fromPort ? fromPort : `${fromPort}-${toPort}`;
    const what = protocol === '-1' ? 'everything' : `${protocol} ${ports}`;
    return `${way} ${what} ${side} ${'cidr' in peer ? peer.cidr : peer.securityGroupId} (${description})`;
  };
  return [...ingress.map(line('in', 'from')), ...egress.map(line('out', 'to'))];
}
