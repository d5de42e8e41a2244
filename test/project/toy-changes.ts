/** What a person edits for a toy operation and for a toy option of every start: new files whole, others by what is put in. */

export interface Edit {
  readonly path: string;
  /** After which text of the file; a new file without it. */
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
    input: onZone.extend({ greeting: z.string().min(1) }),
  },
`,
  },
  {
    path: 'workflows/zone/greet-zone.ts',
    text: `import { operations } from '../../domain/operations.ts';
import { runOperation } from '../runtime/run-operation.ts';

export const greetZone = (raw: unknown): Promise<{ readonly said: string }> =>
  runOperation(operations.GreetZone, raw, (_operation, { greeting, zone }) =>
    Promise.resolve({ said: \`\${greeting}, \${zone}\` }),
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
    text: `import { activeZone } from '../zones/find-zone.ts';
import { operationRequest, type OperationRequest } from './request.ts';
import type { Sources } from './sources.ts';

export async function prepareGreetZone(
  { context }: Sources,
  name: string,
  greeting: string,
): Promise<OperationRequest<'GreetZone'>> {
  const { zone, environment, domain } = await activeZone(name, context);
  return operationRequest({
    type: 'GreetZone',
    id: \`greet-\${zone}\`,
    question: \`Greet \${domain}?\`,
    plan: \`say \${greeting} to \${domain}\`,
    document: { zone, greeting },
    hash: greeting,
    input: { zone, environment, bucket: context.store.bucket, greeting },
    done: ({ said }) => said,
  });
}
`,
  },
  {
    path: 'clients/cli/zone/commands.ts',
    after:
      "  const zone = program.command('zone').description('zones: plan, create, look, enter, destroy');\n",
    text: `
  startsOperation(
    zone.command('greet').argument('<zone>', 'e.g. zone03').argument('<greeting>').description('greet a zone'),
    async (sources, name: string, greeting: string) =>
      (await import('../requests/greet-zone.ts')).prepareGreetZone(sources, name, greeting),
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
    path: 'docs/operations/greet-zone.md',
    text: `# GreetZone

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
import { Frame } from './frame.ts';

test('a zone is greeted', async (t) => {
  const frame = await Frame.openReal([], 'workflows/index.ts');
  t.after(() => frame.close());
  const input = { actor: 'alice', environment: 'toy', bucket: 'store', zone: 'zone03', greeting: 'hello' };
  const { handle } = await frame.startRaw('GreetZone', input);
  assert.deepEqual(await handle.result(), { said: 'hello, zone03' });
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
