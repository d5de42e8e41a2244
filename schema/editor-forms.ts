/** Widens a generated JSON Schema by the forms that the reader of files accepts beside the strict ones (domain/written-forms.ts). */
import { z } from 'zod';
import { canBeOff, emptySection, isZoneNumber, QUOTED_NUMBER, ZONE_NAME } from '../domain/written-forms.ts';

type JsonSchema = z.core.JSONSchema.BaseSchema;

/** If a text field takes one of these, users may write such a value there without quotes. */
const UNQUOTED = { number: ['1', '1.5', '0755', '123456789012'], boolean: ['true'] };

/** For the `override` option of `z.toJSONSchema`. */
export function addWrittenForms({
  zodSchema,
  jsonSchema,
}: {
  zodSchema: z.core.$ZodTypes;
  jsonSchema: JsonSchema;
}): void {
  const { def } = zodSchema._zod;
  if (def.type === 'object')
    for (const [key, field] of Object.entries(def.shape)) {
      const widened = widen(field, jsonSchema.properties?.[key], key);
      if (widened && jsonSchema.properties) jsonSchema.properties[key] = widened;
    }
  if (def.type === 'record')
    jsonSchema.additionalProperties =
      widen(def.valueType, jsonSchema.additionalProperties) ?? jsonSchema.additionalProperties ?? true;
  if (def.type === 'array' && !Array.isArray(jsonSchema.items))
    jsonSchema.items = widen(def.element, jsonSchema.items) ?? jsonSchema.items ?? true;
}

/** @returns undefined where there is no other form */
function widen(
  schema: z.core.$ZodType,
  strict: JsonSchema | boolean | undefined,
  key?: string,
): JsonSchema | undefined {
  if (typeof strict !== 'object') return undefined;
  const forms = [...scalarForms(schema, strict), ...(key === undefined ? [] : sectionForms(schema, key))];
  if (forms.length === 0) return undefined;
  const { description, deprecated, default: byDefault, ...rules } = strict;
  return {
    ...(description === undefined ? {} : { description }),
    ...(deprecated === undefined ? {} : { deprecated }),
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
  if (isZoneNumber(schema)) forms.push({ type: 'string', pattern: ZONE_NAME.source });
  if (types.has('boolean')) forms.push({ enum: ['true', 'false'] });
  for (const type of ['number', 'boolean'] as const)
    if (types.has('string') && !types.has(type) && UNQUOTED[type].some(accepts)) forms.push({ type });
  return forms;
}

const sectionForms = (schema: z.core.$ZodType, key: string): JsonSchema[] => [
  ...(emptySection([schema]) === null ? [] : [{ type: 'null' } as const]),
  ...(canBeOff([schema], key) ? [{ const: false }] : []),
];
