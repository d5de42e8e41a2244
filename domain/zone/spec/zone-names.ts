/** A zone's name and number as users give them. */
import { z } from 'zod';
import { zoneNumbers } from '../../input/written-forms.ts';
import { ZONES } from '../layout/addresses.ts';
import { wholeNumber } from './fields.ts';

/** `zone03` */
export const zoneName = (index: number): string => `zone${String(index).padStart(2, '0')}`;
const NAMES = Array.from({ length: ZONES }, (_, index) => zoneName(index));

function expectedName(given: unknown): string {
  const [, digits] = /^\s*(?:zone)?[\s_-]*(\d+)(?:\..*)?\s*$/i.exec(String(given)) ?? [];
  const meant = NAMES[Number(digits)];
  const range = `the name of a zone, from "${zoneName(0)}" to "${zoneName(ZONES - 1)}"`;
  return meant === undefined ? range : `${range}; did you mean "${meant}"?`;
}

/** A file may give the zone's name instead. */
export const zoneNumber = wholeNumber(0, ZONES - 1).register(zoneNumbers, { isZoneNumber: true });

/** Validates zone names in filters and rules, where a misspelled name would silently never match. */
export const zoneNameSchema = z.enum(NAMES, { error: ({ input }) => expectedName(input) });
