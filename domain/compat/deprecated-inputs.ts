/** Workflow input fields that 0.1.0 had. Programs and schedules still send them; `docs/reference/deprecations.md` lists them. */
import { parse } from '../input/parse.ts';
import { withoutUnrunnableServices } from './deprecated-services.ts';
import { servicesSchema, serializeServicesSpec } from '../services/spec/spec.ts';

type Fields = Readonly<Record<string, unknown>>;

const isFields = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/**
 * Returns the text and hash of services that an old-style `ApplyServices` input contains inline instead of by hash.
 *
 * @throws {InvalidInput} if they are not valid
 */
export function extractInlineServicesSpec(
  input: unknown,
): { readonly digest: string; readonly text: string } | undefined {
  if (!isFields(input) || !isFields(input['services'])) return undefined;
  const services = withoutUnrunnableServices(input['services']);
  return serializeServicesSpec(parse(servicesSchema, services, 'the services in the input of ApplyServices'));
}

/**
 * Translates an input to the current fields, before it is parsed. A current input is returned unchanged.
 *
 * @throws {InvalidInput} as `extractInlineServicesSpec` does
 */
export function migrateDeprecatedInput(workflowType: string, input: unknown): unknown {
  if (!isFields(input)) return input;
  // Drop `under`, which named another operation whose zone lock to share. Every operation now takes its own lock.
  const { under: _under, ...fields } = input;
  if (workflowType === 'BakeAmi') return { ...fields, content: currentBakeContent(fields['content']) };
  const inline = workflowType === 'ApplyServices' ? extractInlineServicesSpec(input) : undefined;
  return inline === undefined ? fields : { ...fields, services: inline.digest };
}

/** One note for each deprecated field that an input has. */
export function inputDeprecationNotes(workflowType: string, input: unknown): string[] {
  return DEPRECATED_FIELDS.filter(({ type = workflowType }) => type === workflowType)
    .filter(({ path, isOld = isPresent }) => isOld(path.split('.').reduce(fieldOf, input)))
    .map(({ path, advice }) => `"${path}" in the input of ${workflowType}: ${advice}`);
}

interface DeprecatedField {
  /** The workflow type whose input had the field. Default: every workflow type. */
  readonly type?: string;
  readonly path: string;
  /** Returns true if the field's value has the deprecated form. Default: any value is deprecated. */
  readonly isOld?: (value: unknown) => boolean;
  readonly advice: string;
}

const IGNORED = 'it is ignored, so leave it out';
const DEPRECATED_FIELDS: readonly DeprecatedField[] = [
  { path: 'under', advice: IGNORED },
  { type: 'BakeAmi', path: 'content.rootDevice', advice: IGNORED },
  { type: 'BakeAmi', path: 'content.recipe.test', advice: IGNORED },
  {
    type: 'ApplyServices',
    path: 'services',
    isOld: isFields,
    advice: 'pass the hash of the services instead of an object',
  },
];

const isPresent = (value: unknown): boolean => value !== undefined;
const fieldOf = (value: unknown, name: string): unknown => (isFields(value) ? value[name] : undefined);

/** Drops the deprecated `rootDevice` and `recipe.test`. The build reads them from the source image and the archive. */
function currentBakeContent(content: unknown): unknown {
  if (!isFields(content) || !isFields(content['recipe'])) return content;
  const { rootDevice: _rootDevice, ...rest } = content;
  const { test: _test, ...recipe } = content['recipe'];
  return { ...rest, recipe };
}
