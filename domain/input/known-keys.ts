/** Finds what a zod schema expects at a path in a document. */
import type { z } from 'zod';

type Schema = z.core.$ZodType;
type AnySchema = z.core.$ZodTypes;

/** The keys that a schema allows at a path, across all options of a union. */
export function knownKeys(schema: Schema, path: readonly PropertyKey[]): string[] {
  const at = path.reduce<Schema[]>(childSchemas, [schema]).flatMap(unwrapSchema);
  return [
    ...new Set(at.flatMap(({ _zod: { def } }) => (def.type === 'object' ? Object.keys(def.shape) : []))),
  ];
}

/** Returns the schemas that apply to a child value: an object's field, a record's value or an array's element. */
export const childSchemas = (schemas: readonly Schema[], key: PropertyKey): Schema[] =>
  schemas.flatMap(unwrapSchema).flatMap(({ _zod: { def } }) => {
    if (typeof key === 'number') return def.type === 'array' ? [def.element] : [];
    if (def.type === 'record') return [def.valueType];
    return def.type === 'object' && Object.hasOwn(def.shape, key) ? (def.shape[String(key)] ?? []) : [];
  });

/** Unwraps `optional`, `default` and similar wrappers, and expands a union into its options. */
export function unwrapSchema(schema: Schema): AnySchema[] {
  const { def } = (schema as AnySchema)._zod;
  if (def.type === 'union') return def.options.flatMap(unwrapSchema);
  if (def.type === 'pipe') return unwrapSchema(def.in._zod.def.type === 'transform' ? def.out : def.in);
  if ('innerType' in def) return unwrapSchema(def.innerType);
  return [schema as AnySchema];
}
