/** JSON Schemas of the operations' hand-written inputs. */
import { z } from 'zod';
import { operations, type OperationType } from '../domain/operations.ts';
import { handWrittenInputSchema } from '../domain/operations/hand-written-inputs.ts';

/** The schema of each document that an input can carry inline. */
const DOCUMENTS: Readonly<Record<string, string>> = {
  spec: 'zone.schema.json',
  services: 'services.schema.json',
};

/** The schemas by file name: `NodeJoin.input` is written to `NodeJoin.input.schema.json`. */
export const inputJsonSchemas = (): Record<string, object> =>
  Object.fromEntries(
    (Object.keys(operations) as OperationType[]).map((type) => [`${type}.input`, inputJsonSchema(type)]),
  );

function inputJsonSchema(type: OperationType): object {
  const {
    $schema,
    properties = {},
    ...schema
  } = z.toJSONSchema(handWrittenInputSchema(type), { io: 'input' });
  for (const [key, $ref] of Object.entries(DOCUMENTS)) {
    const property = properties[key];
    if (typeof property === 'object') properties[key] = { description: property.description ?? '', $ref };
  }
  return {
    $schema,
    title: `zonewright ${type} input`,
    description: operations[type].summary,
    ...schema,
    properties,
  };
}
