/** The plan of a queued apply depends on the operations before it, so the user approves the request and its deletions. */
import type { LivePlan } from '../../applications/release.ts';
import { canonicalJson, sha256Hex } from '../../hash.ts';
import type { StartInput } from '../../operations.ts';
import { objectLabel } from '../application/plan-text.ts';

const APPROVED_KEYS = [
  'zone',
  'services',
  'only',
  'prune',
  'options',
  'changes',
  'applications',
  'inheritedCounts',
  'queued',
] as const;

export const queuedApplyHash = (
  input: Pick<StartInput<'ApplyServices'>, (typeof APPROVED_KEYS)[number]>,
): string => sha256Hex(canonicalJson(APPROVED_KEYS.map((key) => input[key] ?? null)));

/** Names the services and Kubernetes objects that an apply deletes, including objects that it then creates again. */
export const deletionsOf = (removed: readonly string[], lives: readonly LivePlan[]): string[] => [
  ...removed.map((service) => `service ${service}`),
  ...lives.flatMap(({ deletions, changes }) => [
    ...deletions.map(objectLabel),
    ...changes.filter(({ action }) => action === 'replace').map(({ label }) => `${label} (replaced)`),
  ]),
];
