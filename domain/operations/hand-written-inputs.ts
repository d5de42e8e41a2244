/**
 * Hand-written inputs: a short input that is passed straight to a workflow, for example by `temporal workflow start`. An
 * activity completes it, with the code that plans the operation for the CLI.
 */
import { z } from 'zod';
import { InvalidInput } from '../errors.ts';
import { inputLimitIssue } from '../input/limits.ts';
import { ownProperty, parse } from '../input/parse.ts';
import { type OperationType, operations } from '../operations.ts';
import { BUILTIN_RECIPE } from '../recipe.ts';
import { withRedactedReason } from '../text/actors.ts';
import { zoneDocument } from './short-inputs.ts';

/** The options of every CLI command that starts an operation. */
export const startOptionsSchema = z.object({
  actor: z.string().min(1).default('anonymous').describe('Who starts the operation. It is not verified.'),
  reason: z.string().default('').describe('The reason for the operation, saved in its record.'),
  onFailure: z
    .enum(['ask', 'roll-back', 'keep'])
    .default('ask')
    .describe('What to do when a step fails: ask, roll back, or keep the resources created so far.'),
  ifFree: z
    .boolean()
    .default(false)
    .describe('Fail instead of queueing if another operation holds the zone lock.'),
  questionDeadline: z
    .string({ error: 'a duration, e.g. "30s", "10m" or "2h"' })
    .optional()
    .describe('How long a question waits for an answer (default: `15m` for services, otherwise `24h`).'),
});
export type HandWrittenStartOptions = z.output<typeof startOptionsSchema>;

const NO_FOLDER = 'a workflow cannot read a recipe folder; use the CLI for your own recipe';

/** With no `file` to name instead, the inline zone file is required. */
const requiredSpec = {
  spec: zoneDocument.spec.unwrap().describe('The contents of a zone file.'),
};

/** The keys that are stricter than in a short input, because the worker reads no files or folders. */
const WITHOUT_FILES: { readonly [T in OperationType]?: z.ZodRawShape } = {
  CreateZone: requiredSpec,
  UpdateZone: requiredSpec,
  RecoverZone: requiredSpec,
  BakeAmi: {
    recipe: z
      .literal(BUILTIN_RECIPE, { error: `"${BUILTIN_RECIPE}": ${NO_FOLDER}` })
      .describe('The built-in recipe.'),
  },
  MigrateZone: {
    image: z
      .string()
      .regex(
        new RegExp(`^(ami-[0-9a-f]+|${BUILTIN_RECIPE})$`),
        `an AMI id or "${BUILTIN_RECIPE}": ${NO_FOLDER}`,
      )
      .optional()
      .describe(`An AMI id, or \`${BUILTIN_RECIPE}\` (the default, if the zone uses it).`),
  },
};

/** Keys of short inputs that only a client can serve, and what to write instead. */
const CLIENT_ONLY_KEYS: Readonly<Record<string, (type: OperationType) => string>> = {
  file: (type) =>
    `the file's contents in "${'spec' in operations[type].shortInput.shape ? 'spec' : 'services'}": a workflow cannot read your files`,
  supersede: () => '"queue": true, and then abort the running roll',
};

/** The schema of an operation's hand-written input. */
export function handWrittenInputSchema(type: OperationType): z.ZodObject {
  const shape = Object.entries(operations[type].shortInput.shape).filter(
    ([key]) => !(key in CLIENT_ONLY_KEYS),
  );
  return z.strictObject({
    ...Object.fromEntries(shape),
    ...WITHOUT_FILES[type],
    ...startOptionsSchema.shape,
  });
}

/** Every full input has `environment`. The others keep the error message of a full input that lacks it. */
const FULL_INPUT_KEYS = ['environment', 'bucket', 'facts', 'content'];

/** True if a workflow's input is hand-written, and not the full input that a client or a parent workflow builds. */
export const isHandWrittenInput = (type: string, input: unknown): type is OperationType =>
  ownProperty(operations, type) !== undefined &&
  typeof input === 'object' &&
  input !== null &&
  !Array.isArray(input) &&
  !FULL_INPUT_KEYS.some((key) => key in input);

export interface HandWrittenInput {
  readonly options: HandWrittenStartOptions;
  readonly shortInput: { readonly zone?: string };
}

/** Validates a hand-written input, and separates the start options from the short input. @throws {InvalidInput} */
export function parseHandWrittenInput(type: OperationType, input: object): HandWrittenInput {
  const what = `the input of ${type}`;
  const tooLarge = inputLimitIssue(input);
  if (tooLarge !== undefined) throw new InvalidInput(what, [tooLarge]);
  for (const [path, value] of Object.entries(input)) {
    const expected =
      path in operations[type].shortInput.shape ? ownProperty(CLIENT_ONLY_KEYS, path)?.(type) : undefined;
    if (expected !== undefined) throw new InvalidInput(what, [{ path, value, expected }]);
  }
  const parsed = parse(handWrittenInputSchema(type), input, what);
  return {
    options: withRedactedReason(startOptionsSchema.parse(parsed)),
    shortInput: Object.fromEntries(
      Object.entries(parsed).filter(([key]) => !(key in startOptionsSchema.shape)),
    ),
  };
}

/** Colons are allowed because Temporal's schedules append a time to the id. */
const USABLE_WORKFLOW_ID = /^[A-Za-z0-9][\w:-]{0,99}$/;
const RESERVED_WORKFLOW_ID = /^(keeper|watch)-zone\d+$/;

/** Throws unless the workflow id can be part of AWS tags, S3 keys and backup names, as an operation's id is. */
export function assertUsableWorkflowId(workflowId: string): void {
  const refuse = (expected: string) =>
    new InvalidInput('the workflow id', [{ path: 'workflow id', value: workflowId, expected }]);
  if (!USABLE_WORKFLOW_ID.test(workflowId))
    throw refuse('up to 100 letters, digits, "-", "_" and ":", starting with a letter or a digit');
  if (RESERVED_WORKFLOW_ID.test(workflowId)) throw refuse("another id: a zone's own workflows use this one");
}

/** The memo in which an operation with a hand-written input notes the workflow id that a client would have given it. */
export const STANDARD_ID_MEMO = 'standardId';

export interface PlanInputRequest {
  readonly type: OperationType;
  /** The hand-written input. */
  readonly input: object;
  /** The result of the bake that an earlier plan asked for. */
  readonly baked?: unknown;
}

export interface PlannedInput {
  /** The workflow id that a client would have chosen. */
  readonly standardId: string;
  /** The operation's full input. */
  readonly input: { readonly zone?: string };
  /** The plan as the CLI prints it. */
  readonly plan: string;
  readonly hash: string;
  /** The CLI's confirmation prompt, e.g. `Remove worker-2 from zone03?`. */
  readonly question: string;
  /** True if something must be written to the zone store before the operation, or its bake, runs. */
  readonly hasUploads: boolean;
  /** Set if there is nothing to do: the operation's result. */
  readonly already?: unknown;
  /** Set if an image must be baked before the final plan can be made. */
  readonly bake?: { readonly id: string; readonly input: object };
}

/** The activities that complete a hand-written input. They run on the `aws` task queue. */
export interface HandWrittenInputActivities {
  /** Makes the checks of the CLI and plans the operation. It changes nothing. */
  readonly 'input.plan': (request: PlanInputRequest) => Promise<PlannedInput>;
  /** Plans again and, if the plan is still the approved one, writes what a client writes before it starts a workflow. */
  readonly 'input.upload': (request: PlanInputRequest & { readonly hash: string }) => Promise<PlannedInput>;
}
