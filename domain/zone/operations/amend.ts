/** Parts of a zone that are changed where they stand: rules of security groups, names. */
import { canonicalJson } from '../../hash.ts';
import { resolveOutputs, type PlannedStep } from '../../plan.ts';
import type { PlanOf } from '../../resources/index.ts';
import { refsOf, type ManifestEntry, type PartRef } from '../state/manifest.ts';

/** A part as it is to be. The manifest has it so before anything is asked for, so whoever comes next finishes it. */
export type Amendment = ManifestEntry & { readonly ref: PartRef; readonly former: unknown[] };

/** @returns nothing where the part is so already, or is not there */
export function amended(part: ManifestEntry | undefined, plan: unknown): Amendment | undefined {
  if (part?.ref === undefined) return undefined;
  const { ref, former = [] } = part;
  const others = [...former, part.plan].filter((one) => canonicalJson(one) !== canonicalJson(plan));
  return others.length === 0 ? undefined : { ...part, ref, plan, former: others };
}

/** What makes the parts of these steps as they are planned now. */
export const amendmentsOf = (made: readonly ManifestEntry[], steps: readonly PlannedStep[]): Amendment[] =>
  steps.flatMap(({ step, plan }) => {
    const part = made.find((one) => one.step === step);
    return amended(part, resolveOutputs(plan, refsOf(made))) ?? [];
  });

/** Of the rules of a group: `+ in tcp 6379 from 0.0.0.0/0 (public)`, a line for each that comes or goes. */
export function ruleChanges({ kind, plan, former }: Amendment): string[] {
  const linesOf = kind === 'load-balancer' ? portLines : ruleLines;
  const [now, before] = [linesOf(plan), former.map(linesOf)];
  return [
    ...now.filter((line) => before.some((lines) => !lines.includes(line))).map((line) => `+ ${line}`),
    ...[...new Set(before.flat())].filter((line) => !now.includes(line)).map((line) => `− ${line}`),
  ];
}

const portLines = (plan: unknown): string[] =>
  (plan as PlanOf<'load-balancer'>).ports.map((port) => `tcp ${port}`);

type Rules = PlanOf<'security-group-rules'>;

/** `in tcp 443 from 0.0.0.0/0 (public)` */
export function ruleLines(plan: unknown): string[] {
  const { ingress, egress } = plan as Rules;
  const line = (way: string, side: string) => (rule: Rules['ingress'][number]) => {
    const { protocol, fromPort, peer, description } = rule;
    const what = protocol === '-1' ? 'everything' : `${protocol} ${fromPort}`;
    return `${way} ${what} ${side} ${'cidr' in peer ? peer.cidr : peer.securityGroupId} (${description})`;
  };
  return [...ingress.map(line('in', 'from')), ...egress.map(line('out', 'to'))];
}
