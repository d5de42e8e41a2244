/** Compares two specifications of a service. */
import { isEqualJson } from '../../hash.ts';
import { printableJson, printable } from '../../text/printable.ts';
import type { ServiceSpec } from './service.ts';

/** A value that differs between two service specifications. `before` or `after` is absent if it is not set there. */
export interface SpecDifference {
  /** A path such as `containers.web.image`. List entries are identified by name. */
  readonly path: string;
  readonly before?: unknown;
  readonly after?: unknown;
}

type Fields = Readonly<Record<string, unknown>>;

const specDifferences = (before: ServiceSpec, after: ServiceSpec): SpecDifference[] =>
  between('', compared(before), compared(after));

export const valueDifferences = (before: object, after: object): SpecDifference[] =>
  between('', before, after);

/** Reduces each object of a service's manifests to its digest. */
function compared({ from, ...spec }: ServiceSpec): Fields {
  const objects = from?.objects.filter(({ role }) => role !== 'copy') ?? [];
  return {
    ...spec,
    ...(from && !from.hasNoDeployment && { template: from.template }),
    ...Object.fromEntries((from?.members ?? []).map((one) => [`${one.kind} ${one.name}`, one.containers])),
    ...(from?.application && { manifests: from.bundle.slice(0, 12) }),
    ...Object.fromEntries(objects.map(({ kind, name, digest }) => [`${kind} ${name}`, digest])),
  };
}

function between(path: string, before: unknown, after: unknown): SpecDifference[] {
  if (isEqualJson(before, after)) return [];
  const one = fieldsOf(before);
  const other = fieldsOf(after);
  if (one === undefined || other === undefined)
    return [{ path, ...(before === undefined ? {} : { before }), ...(after === undefined ? {} : { after }) }];
  return [...new Set([...Object.keys(one), ...Object.keys(other)])].flatMap((name) =>
    between(path === '' ? name : `${path}.${name}`, one[name], other[name]),
  );
}

/** The fields of an object, or of a list whose entries have unique names; `undefined` for any other value. */
function fieldsOf(value: unknown): Fields | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  if (!Array.isArray(value)) return value as Fields;
  const names = value.map((entry) => (entry as { readonly name?: unknown } | null)?.name);
  const areNames = names.every((name) => typeof name === 'string') && new Set(names).size === names.length;
  return areNames ? Object.fromEntries(value.map((entry, at) => [names[at], entry])) : undefined;
}

/** One line per difference: `containers.web.image: "web:1" → "web:2"`. Empty for a new service. */
export const specDifferenceLines = (before: ServiceSpec | undefined, after: ServiceSpec): string[] =>
  before === undefined
    ? []
    : specDifferences(before, after).map(
        ({ path, ...values }) => `${path}: ${valueText(values.before)} → ${valueText(values.after)}`,
      );

/** The differences as they are shown to users. Of a long value, they show the part that differs. */
export const displayedSpecDifferences = (before: ServiceSpec | undefined, after: ServiceSpec): string[] =>
  (before === undefined ? [] : specDifferences(before, after)).map(differenceText);

export const differenceText = ({ path, before, after }: SpecDifference): string =>
  `${printable(path)}: ${differingParts(fullText(before), fullText(after)).join(' → ')}`;

/** Characters that are shown on each side of a difference. */
const CONTEXT_LENGTH = 30;
const MAX_SHOWN_LENGTH = 2_000;

function differingParts(before: string, after: string): string[] {
  if (Math.max(before.length, after.length) <= MAX_VALUE_LENGTH) return [before, after];
  const shorter = Math.min(before.length, after.length);
  let sameStart = 0;
  let sameEnd = 0;
  while (sameStart < shorter && before[sameStart] === after[sameStart]) sameStart++;
  while (sameStart + sameEnd < shorter && before.at(-1 - sameEnd) === after.at(-1 - sameEnd)) sameEnd++;
  const cutStart = Math.max(0, sameStart - CONTEXT_LENGTH);
  const cutEnd = Math.max(0, sameEnd - CONTEXT_LENGTH);
  return [before, after].map((text) => {
    const part = `${cutStart > 0 ? '…' : ''}${text.slice(cutStart, text.length - cutEnd)}${cutEnd > 0 ? '…' : ''}`;
    const hidden = part.length - MAX_SHOWN_LENGTH;
    return hidden > 0 ? `${part.slice(0, MAX_SHOWN_LENGTH)}… (${hidden} more characters)` : part;
  });
}

const fullText = (value: unknown): string => (value === undefined ? '(not set)' : printableJson(value));

const MAX_VALUE_LENGTH = 100;

function valueText(value: unknown): string {
  const text = fullText(value);
  return text.length > MAX_VALUE_LENGTH ? `${text.slice(0, MAX_VALUE_LENGTH)}…` : text;
}
