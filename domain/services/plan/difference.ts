/** Compares two specifications of a service. */
import { rewordForDisplay } from '../../compat/display-text.ts';
import { isEqualJson } from '../../hash.ts';
import { printableJson } from '../../text/printable.ts';
import type { ServiceSpec } from '../spec/service.ts';

/** A value that differs between two service specifications. `before` or `after` is absent if it is not set there. */
export interface SpecDifference {
  /** A path such as `containers.web.image`. List entries are identified by name. */
  readonly path: string;
  readonly before?: unknown;
  readonly after?: unknown;
}

type Fields = Readonly<Record<string, unknown>>;

export const specDifferences = (before: ServiceSpec, after: ServiceSpec): SpecDifference[] =>
  between('', compared(before), compared(after));

/** Reduces each object of a service's manifests to its digest. */
function compared({ from, ...spec }: ServiceSpec): Fields {
  const objects = from?.objects.filter(({ role }) => role !== 'copy') ?? [];
  return {
    ...spec,
    ...(from && { template: from.template }),
    ...Object.fromEntries(objects.map(({ kind, name, digest }) => [`${kind} ${name}`, digest])),
  };
}

function between(path: string, before: unknown, after: unknown): SpecDifference[] {
  if (isEqualJson(before, after)) return [];
  const [one, other] = [fieldsOf(before), fieldsOf(after)];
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

/**
 * One line per difference: `containers.web.image: "web:1" → "web:2"`. Empty for a new service. The lines are part of
 * the plan's hash: reword them only in `rewordForDisplay`.
 */
export const specDifferenceLines = (before: ServiceSpec | undefined, after: ServiceSpec): string[] =>
  before === undefined
    ? []
    : specDifferences(before, after).map(
        ({ path, ...values }) => `${path}: ${valueText(values.before)} → ${valueText(values.after)}`,
      );

/** The lines of `changesText` as they are shown to users. */
export const displayedSpecDifferences = (before: ServiceSpec | undefined, after: ServiceSpec): string[] =>
  specDifferenceLines(before, after).map(rewordForDisplay);

const MAX_VALUE_LENGTH = 100;

function valueText(value: unknown): string {
  const text = value === undefined ? 'nothing' : printableJson(value);
  return text.length > MAX_VALUE_LENGTH ? `${text.slice(0, MAX_VALUE_LENGTH)}…` : text;
}
