/** Widens a generated JSON Schema to the other forms that files may use; see domain/input/written-forms.ts. */
import { z } from 'zod';
import { childSchemas } from '../domain/input/known-keys.ts';
import {
  treatsFalseAsOmitted,
  emptySectionValue,
  isAmbiguousIfEmpty,
  QUOTED_NUMBER,
  writtenFormsOf,
} from '../domain/input/written-forms.ts';

type JsonSchema = z.core.JSONSchema.BaseSchema;

/** If a text field takes one of these, users may write such a value there without quotes. */
const UNQUOTED = { number: ['1', '1.5', '0755', '123456789012'], boolean: ['true'] };

/** @param strict the result of `z.toJSONSchema` for `schema` */
export function withWrittenForms(schema: z.core.$ZodType, strict: JsonSchema): JsonSchema {
  const { properties, additionalProperties, items, anyOf } = strict;
  const inside = (
    key: string | number,
    inner: JsonSchema | boolean,
    isField = false,
  ): JsonSchema | boolean => {
    const [field] = childSchemas([schema], key);
    if (field === undefined || typeof inner === 'boolean') return inner;
    const sections = isField ? sectionForms(field, String(key)) : [];
    return widened(withWrittenForms(field, inner), [...scalarForms(field, inner), ...sections]);
  };
  const fields = Object.entries(properties ?? {}).map(
    ([key, inner]) => [key, inside(key, inner, true)] as const,
  );
  return {
    ...strict,
    ...(properties && { properties: Object.fromEntries(fields) }),
    ...(additionalProperties && { additionalProperties: inside('*', additionalProperties) }),
    ...(items && !Array.isArray(items) && { items: inside(0, items) }),
    ...(anyOf && { anyOf: anyOf.map((option) => withWrittenForms(schema, option)) }),
  };
}

function widened(strict: JsonSchema, forms: readonly JsonSchema[]): JsonSchema {
  if (forms.length === 0) return strict;
  const { description, default: byDefault, ...rules } = strict;
  return {
    ...(description === undefined ? {} : { description }),
    ...(byDefault === undefined ? {} : { default: byDefault }),
    anyOf: [rules, ...forms],
  };
}

function scalarForms(schema: z.core.$ZodType, strict: JsonSchema): JsonSchema[] {
  const types = new Set([strict, ...(strict.anyOf ?? [])].flatMap(({ type }) => type ?? []));
  const accepts = (text: string): boolean => z.safeParse(schema, text).success;
  const forms: JsonSchema[] = [];
  if (types.has('number') || types.has('integer'))
    forms.push({ type: 'string', pattern: QUOTED_NUMBER.source });
  forms.push(...writtenFormsOf([schema]).flatMap(({ shapes = [] }) => shapes));
  if (types.has('boolean')) forms.push({ enum: ['true', 'false'] });
  for (const type of ['number', 'boolean'] as const)
    if (types.has('string') && !types.has(type) && UNQUOTED[type].some(accepts)) forms.push({ type });
  return forms;
}

const sectionForms = (schema: z.core.$ZodType, key: string): JsonSchema[] => [
  ...(emptySectionValue([schema]) === null || isAmbiguousIfEmpty([schema], key)
    ? []
    : [{ type: 'null' } as const]),
  ...(treatsFalseAsOmitted([schema], key) ? [{ const: false }] : []),
];
