/** Reads the name, type and description of each field from a JSON Schema. */
import type { Definition } from 'typescript-json-schema';

export interface Field {
  /** Ends with `?` if the field may be absent. */
  readonly name: string;
  readonly type: string;
  readonly about: string;
  readonly isList: boolean;
  /** The fields of the value, or of each item of a list. */
  readonly fields: readonly Field[];
}

type Definitions = Readonly<Record<string, Definition | boolean>>;
type Subschema = Definition | boolean | undefined;

/** Objects that are nested deeper than this are not expanded. */
const MAX_DEPTH = 3;

/** The fields of an object, each with its own fields. */
export function fieldsOf(part: Subschema, all: Definitions, depth: number = 1): Field[] {
  const { properties, required } = shapeOf(part, all);
  return Object.entries(properties).map(([name, inner]) => {
    const { description = '' } = { ...resolved(inner, all), ...(inner as Definition) };
    const { items } = resolved(inner, all);
    return {
      name: `${name}${required.has(name) ? '' : '?'}`,
      type: typeOf(inner, all),
      about: description.replaceAll(/\s+/g, ' '),
      isList: items !== undefined,
      fields: depth < MAX_DEPTH ? fieldsOf((items as Subschema) ?? inner, all, depth + 1) : [],
    };
  });
}

/** Follows `$ref`. */
function resolved(part: Subschema, all: Definitions): Definition {
  if (typeof part !== 'object') return {};
  if (part.$ref === undefined) return part;
  return resolved(all[decodeURIComponent(part.$ref.replace('#/definitions/', ''))], all);
}

interface Shape {
  readonly properties: Readonly<Record<string, Definition | boolean>>;
  readonly required: ReadonlySet<string>;
}

/**
 * The fields of an object, merged across `allOf` and `anyOf`. A field of `anyOf` is required only if all options
 * require it.
 */
function shapeOf(part: Subschema, all: Definitions): Shape {
  const { properties = {}, required = [], allOf = [], anyOf = [] } = resolved(part, all);
  const parts = allOf.map((one) => shapeOf(one, all));
  const [first, ...others] = anyOf.map((one) => shapeOf(one, all));
  const shared = [...(first?.required ?? [])].filter((name) => others.every((one) => one.required.has(name)));
  const everything = [...parts, ...(first === undefined ? [] : [first]), ...others];
  const merged: Record<string, Definition | boolean> = { ...properties };
  for (const one of everything) {
    for (const [name, inner] of Object.entries(one.properties)) {
      const there = merged[name];
      merged[name] = there === undefined ? inner : { anyOf: [there, inner] };
    }
  }
  return {
    properties: merged,
    required: new Set([...required, ...parts.flatMap((one) => [...one.required]), ...shared]),
  };
}

const WORDS: Readonly<Record<string, string>> = {
  string: 'text',
  integer: 'number',
};

function typeOf(part: Subschema, all: Definitions): string {
  const { type, enum: values, const: value, items, anyOf, allOf } = resolved(part, all);
  if (value !== undefined) return `\`${JSON.stringify(value)}\``;
  if (values !== undefined)
    return values.length > 12 ? 'text' : values.map((one) => `\`${String(one)}\``).join(', ');
  if (anyOf !== undefined)
    return [...new Set(anyOf.flatMap((one) => typeOf(one, all).split(' or ')))].join(' or ');
  if (allOf !== undefined) return 'object';
  if (type === 'array') return `list of ${typeOf(items as Definition, all).replace(/^object$/, 'objects')}`;
  const types = [type ?? 'anything'].flat();
  return types.map((one) => WORDS[one] ?? one).join(' or ');
}
