/** JSON Schemas of the files that users write, for editors. Only zonewright itself checks the rules between fields. */
import { z } from 'zod';
import { notifySchema } from '../clients/notify/settings.ts';
import { policySchema } from '../clients/slack/policy.ts';
import { contextSchema } from '../domain/context.ts';
import { priceListSchema } from '../domain/costs.ts';
import { recipeFileSchema } from '../domain/recipe.ts';
import { catalogSchema, PKI_CATALOG_SCHEMA } from '../domain/services/spec/pki-catalog.ts';
import { servicesSchema } from '../domain/services/spec/spec.ts';
import { zoneFileSchema } from '../domain/zone/spec/spec.ts';
import { withWrittenForms } from './editor-forms.ts';
import { inputJsonSchemas } from './input-schemas.ts';

export const FILE_SCHEMAS = {
  zone: zoneFileSchema,
  services: servicesSchema,
  recipe: recipeFileSchema.partial({ name: true, instanceType: true }),
  context: contextSchema,
  'slack-policy': policySchema,
  notify: notifySchema,
  prices: priceListSchema,
};

/** One PKICatalog document. Its format is Promenade's, so it has no reference page of its own. */
const pkiCatalogSchema = z.strictObject({
  schema: z.literal(PKI_CATALOG_SCHEMA),
  metadata: z.looseObject({ name: z.string().optional() }).optional(),
  ...catalogSchema.shape,
});

/** The schemas by file name: `zone` is written to `zone.schema.json`. */
export const jsonSchemas = (): Record<string, object> => ({ ...fileJsonSchemas(), ...inputJsonSchemas() });

const fileJsonSchemas = (): Record<string, object> =>
  Object.fromEntries(
    Object.entries({ ...FILE_SCHEMAS, 'pki-catalog': pkiCatalogSchema }).map(([name, one]) => {
      const strict = z.toJSONSchema(one, { io: 'input', unrepresentable: 'any' });
      const { $schema, ...schema } = withWrittenForms(one, strict);
      return [name, { $schema, title: `zonewright ${name.replace('-', ' ')}`, ...schema }];
    }),
  );
