/** The edits that a developer makes to add a toy operation and a toy start option. */

export interface Edit {
  readonly path: string;
  /** The text after which to insert. Default: create a new file. */
  readonly after?: string;
  readonly text: string;
}

/** `zonewright zone greet zone03 --greeting hello` */
export const TOY_OPERATION: readonly Edit[] = [
  {
    path: 'domain/operations/zone.ts',
    after: 'export const zoneOperations = {\n',
    text: `  GreetZone: {
    summary: 'Greet a zone',
    conflicts: 'nothing',
    again: 'refused',
    startedBy: ['person'],
    approval: false,
    onFailure: 'roll-back',
    shortInput: z.strictObject({ zone: short.zone, greeting: short.text('What to say.') }),
    input: zoneOperationInput.extend({ greeting: z.string().min(1) }),
  },
`,
  },
  {
    path: 'domain/operations/zone.ts',
    after: 'export interface ZoneResults {\n',
    text: '  readonly GreetZone: { readonly message: string };\n',
  },
  {
    path: 'workflows/zone/greet-zone.ts',
    text: `import { operations } from '../../domain/operations.ts';
import { runOperation } from '../runtime/run-operation.ts';

export const greetZone = (raw: unknown): Promise<{ readonly message: string }> =>
  runOperation(operations.GreetZone, raw, (_operation, { greeting, zone }) =>
    Promise.resolve({ message: \`\${greeting}, \${zone}\` }),
  );
`,
  },
  {
    path: 'workflows/index.ts',
    after: '// Every export is a workflow. The exported name is its workflow type in Temporal.\n',
    text: "export { greetZone as GreetZone } from './zone/greet-zone.ts';\n",
  },
  {
    path: 'planning/requests/greet-zone.ts',
    text: `import type { ParsedShortInput } from '../../domain/operations.ts';
import type { OperationRequest } from '../request.ts';
import type { RequestDependencies } from '../sources.ts';
import { findActiveZone } from '../zones/find-zone.ts';

export async function prepare(
  { context }: RequestDependencies,
  { zone: name, greeting }: ParsedShortInput<'GreetZone'>,
): Promise<OperationRequest<'GreetZone'>> {
  const { zone, environment, domain } = await findActiveZone(name, context);
  return {
    type: 'GreetZone',
    id: \`greet-\${zone}\`,
    question: \`Greet \${domain}?\`,
    plan: \`say \${greeting} to \${domain}\`,
    document: { zone, greeting },
    hash: greeting,
    input: { zone, environment, bucket: context.store.bucket, greeting },
    done: ({ message }) => message,
  };
}
`,
  },
  {
    path: 'clients/cli/zone/commands.ts',
    after:
      "  const zone = program.command('zone').description('create, inspect, access, upgrade and destroy zones');\n",
    text: `
  setStartOperationAction(
    'GreetZone',
    zone.command('greet').argument('<zone>', 'zone name').argument('<greeting>').description('greet a zone'),
  );
`,
  },
  {
    path: 'test/faults/harness/zone-rows.ts',
    after: 'export const ZONE_ROWS: readonly ZoneRow[] = [\n',
    text: `  {
    name: 'a zone is greeted',
    steps: [
      {
        type: 'GreetZone',
        prepare: async (lab, zone, run) =>
          startOn(await manifestOf(lab, zone), run, 'greet', {
            bucket: lab.context.store.bucket,
            greeting: 'hello',
          }),
      },
    ],
  },
`,
  },
  {
    path: 'docs/reference/operations/greet-zone.md',
    text: `# Greetings

## GreetZone

\`\`\`mermaid
stateDiagram-v2
  [*] --> Greeted
\`\`\`

When it fails, nothing is left.
`,
  },
];

/** Shows that the toy operation runs. A real one is run by its row in the fault injection harness. */
export const TOY_TEST: Edit = {
  path: 'test/workflows/greet-zone.test.ts',
  text: `import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ToyRuntime } from './toy-runtime.ts';

test('a zone is greeted', async (t) => {
  const frame = await ToyRuntime.openReal([], 'workflows/index.ts');
  t.after(() => frame.close());
  const input = { actor: 'alice', environment: 'toy', bucket: 'store', zone: 'zone03', greeting: 'hello' };
  const { handle } = await frame.startRaw('GreetZone', input);
  assert.deepEqual(await handle.result(), { message: 'hello, zone03' });
});
`,
};

/** `--mood <text>` */
export const TOY_OPTION: readonly Edit[] = [
  {
    path: 'domain/operations/definition.ts',
    after: "  reason: z.string().default(''),\n",
    text: '  mood: z.string().optional(),\n',
  },
  {
    path: 'clients/runs/start-options.ts',
    after: 'export const START_OPTIONS: readonly StartOption[] = [\n',
    text: "  { name: 'mood', value: '<text>', about: 'how you feel about it', input: (mood) => ({ mood }) },\n",
  },
];
