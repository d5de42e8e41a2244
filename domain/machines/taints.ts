/** The taints of a pool. A node's kubelet registers with them. */
import { z } from 'zod';
import { sha256Hex } from '../hash.ts';

export const taintSchema = z.strictObject({
  key: z.string(),
  value: z.string().optional(),
  effect: z.string(),
});
export type Taint = z.output<typeof taintSchema>;

type Labels = Readonly<Record<string, string>>;

/** As in `kubectl taint`: `dedicated=batch:NoSchedule`. */
export const taintText = ({ key, value, effect }: Taint): string =>
  `${key}${value ? `=${value}` : ''}:${effect}`;

export const repelsPods = ({ effect }: Pick<Taint, 'effect'>): boolean => effect !== 'PreferNoSchedule';

const LABEL_DOMAIN = 'taint.zonewright.dev/';
const labelOf = (taint: Taint): string => LABEL_DOMAIN + sha256Hex(taintText(taint)).slice(0, 12);

/** One node label for each taint of a pool. The labels distinguish pool taints from taints that users and controllers add. */
export const labelsForTaints = (taints: readonly Taint[] = []): Labels =>
  Object.fromEntries(taints.map((taint) => [labelOf(taint), taint.effect]));

export const isPoolTaint = (taint: Taint, labels: Labels = {}): boolean => labelOf(taint) in labels;

/** True if the node's pool has a taint that keeps other pods away. */
export const isDedicatedNode = (labels: Labels = {}): boolean =>
  Object.entries(labels).some(([key, effect]) => key.startsWith(LABEL_DOMAIN) && repelsPods({ effect }));
