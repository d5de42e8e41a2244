/** Formats and validates zone names (`zone03`) and zone numbers (3). */
import { z } from 'zod';
import { alsoWrittenAs, ZONE_NAME } from '../../input/written-forms.ts';
import { MAX_ZONES } from '../layout/addresses.ts';
import { wholeNumber } from './fields.ts';

/** Returns the name of a zone number, e.g. `zone03` for 3. */
export const zoneName = (index: number): string => `zone${String(index).padStart(2, '0')}`;
const NAMES = Array.from({ length: MAX_ZONES }, (_, index) => zoneName(index));

function expectedName(given: unknown): string {
  const [, digits] = /^\s*(?:zone)?[\s_-]*(\d+)(?:\..*)?\s*$/i.exec(String(given)) ?? [];
  const meant = NAMES[Number(digits)];
  const range = `the name of a zone, from "${zoneName(0)}" to "${zoneName(MAX_ZONES - 1)}"`;
  return meant === undefined ? range : `${range}; did you mean "${meant}"?`;
}

/** The schema of a zone number. A user's file can give the zone's name (`zone03`) in place of the number. */
export const zoneNumber = alsoWrittenAs(wholeNumber(0, MAX_ZONES - 1), {
  read: (value) => (typeof value === 'string' && ZONE_NAME.test(value) ? Number(value.slice(-2)) : value),
  shapes: [{ type: 'string', pattern: ZONE_NAME.source }],
});

/** Validates zone names in filters and rules, where a misspelled name would silently never match. */
export const zoneNameSchema = z.enum(NAMES, { error: ({ input }) => expectedName(input) });
