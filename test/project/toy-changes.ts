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
    input: zoneOperationInput.extend({ greeting: z.string().min(1) }),
  },
`,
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
    path: 'clients/requests/greet-zone.ts',
    text: `import { findActiveZone } from '../zones/find-zone.ts';
import { operationRequest, type OperationRequest } from './request.ts';
import type { RequestDependencies } from './sources.ts';

export async function prepareGreetZone(
  { context }: RequestDependencies,
  name: string,
  greeting: string,
): Promise<OperationRequest<'GreetZone'>> {
  const { zone, environment, domain } = await findActiveZone(name, context);
  return operationRequest({
    type: 'GreetZone',
    id: \`greet-\${zone}\`,
    question: \`Greet \${domain}?\`,
    plan: \`say \${greeting} to \${domain}\`,
    document: { zone, greeting },
    hash: greeting,
    input: { zone, environment, bucket: context.store.bucket, greeting },
    done: ({ message }) => message,
  });
}
`,
  },
  {
    path: 'domain/operations/short-inputs.ts',
    after: 'export const shortInputs = {\n',
    text: "  GreetZone: z.strictObject({ zone, greeting: text('What to say.') }),\n",
  },
  {
    path: 'clients/requests/plan-operation.ts',
    after: 'const PLANNERS: { readonly [T in OperationType]: Planner<T> } = {\n',
    text: `  GreetZone: async (sources, { zone, greeting }) =>
    (await import('./greet-zone.ts')).prepareGreetZone(sources, zone, greeting),
`,
  },
  {
    path: 'domain/approvals/scope.ts',
    after: 'export const OPERATION_TRAITS: { readonly [T in OperationType]: Traits<T> } = {\n',
    text: '  GreetZone: { approval: false },\n',
  },
  {
    path: 'clients/cli/zone/commands.ts',
    after:
      "  const zone = program.command('zone').description('create, inspect, access, upgrade and destroy zones');\n",
    text: `
  setStartOperationAction(
    'GreetZone',
    zone.command('greet').argument('<zone>', 'zone name').argument('<greeting>').description('greet a zone'),
    async (sources, name: string, greeting: string) =>
      (await import('../../requests/greet-zone.ts')).prepareGreetZone(sources, name, greeting),
  );
`,
  },
  {
    path: 'test/operations/harness/zone-rows.ts',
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
  {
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
  },
];

/** `--mood <text>` */
export const TOY_OPTION: readonly Edit[] = [
  {
    path: 'domain/operations/definition.ts',
    after: "  reason: z.string().default(''),\n",
    text: '  mood: z.string().optional(),\n',
  },
  {
    path: 'clients/requests/start-options.ts',
    after: 'export const START_OPTIONS: readonly StartOption[] = [\n',
    text: "  { name: 'mood', value: '<text>', about: 'how you feel about it', input: (mood) => ({ mood }) },\n",
  },
];
