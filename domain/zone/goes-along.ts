import { ZONE_KINDS, type Kind } from '../resources/index.ts';

/**
 * Whether a part needs no call of its own when all of its zone is destroyed. A route goes with its table, the private names of a
 * machine with their hosted zone, and what only a machine of the zone could undo with the machines, which may be dead already.
 */
export const goesAlong = ({ kind, step }: { readonly kind: Kind; readonly step: string }): boolean =>
  kind === 'route' || (ZONE_KINDS as readonly Kind[]).includes(kind) || /^machines\/[^/]+\/names$/.test(step);
