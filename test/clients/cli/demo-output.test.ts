/** Tests which output the demo prints or suppresses, and how it formats commands for the user's shell. */
import assert from 'node:assert/strict';
import { mkdirSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { commandLine, commandName, displayPath } from '../../../clients/cli/shell/invocation.ts';
import {
  DEMO_STATUS_INTERVAL_MS,
  DemoNarrator,
  type DemoCommandRunner,
} from '../../../clients/cli/sandbox/narrator.ts';
import { formatDemoNextSteps } from '../../../clients/cli/sandbox/demo.ts';
import { reportError } from '../../../clients/terminal/failures.ts';
import type { ScreenState } from '../../../clients/terminal/presenter.ts';
import type { Explanation, StepView } from '../../../domain/explain.ts';
import { createTestUser } from './cli.ts';

function narrate(t: TestContext, run: DemoCommandRunner, verbose = false) {
  const lines: string[] = [];
  const print = (line: string): void => void lines.push(line);
  const narrator = new DemoNarrator(
    { json: false, result: () => {}, line: print, progress: print },
    { verbose, run },
  );
  t.after(() => narrator.close());
  return { narrator, lines };
}

const OPERATION = { id: 'create-zone03', type: 'CreateZone' };
const step = (name: string, state: StepView['state'], more = {}): StepView => ({
  step: name,
  summary: `making ${name}`,
  state,
  ...more,
});
const shown = (steps: readonly StepView[], explanation?: Partial<Explanation>): ScreenState => ({
  progress: { state: 'running', startedAt: '', steps },
  explanation: explanation as Explanation | undefined,
  unpolled: [],
});

test('plans and progress are printed only with --verbose', async (t) => {
  const run: DemoCommandRunner = async (output) => {
    output.presenter?.plan('the plan');
    output.progress('packing');
    output.result({ format: 'text/1', text: 'done' }, 'done');
    return 0;
  };
  const short = narrate(t, run);
  assert.deepEqual(await short.narrator.run([]), {
    code: 0,
    document: { format: 'text/1', text: 'done' },
    text: 'done',
  });
  assert.deepEqual(short.lines, []);
  const long = narrate(t, run, true);
  await long.narrator.run([]);
  assert.deepEqual(long.lines, ['the plan', 'packing']);
});

test('a failure prints the suppressed output and every cause', async (t) => {
  const { narrator, lines } = narrate(t, async (output) => {
    output.progress('packing');
    reportError(new Error('Cannot pack', { cause: new Error('disk full') }), output);
    return 1;
  });
  assert.equal((await narrator.run([])).code, 1);
  assert.deepEqual(lines, ['packing', 'error: Cannot pack\n  because: disk full']);
});

test('a group of steps is one line, printed once when all of them are done', async (t) => {
  const { narrator, lines } = narrate(t, async (output) => {
    const screen = output.presenter?.follow(OPERATION);
    screen?.show(
      shown([step('network/vpc', 'done'), step('network/nat', 'running'), step('dns', 'waiting')]),
    );
    assert.equal(lines.length, 1);
    const done = shown([step('network/vpc', 'done'), step('network/nat', 'done'), step('dns', 'undone')]);
    screen?.show(done);
    screen?.show(done);
    screen?.end();
    return 0;
  });
  await narrator.run([]);
  assert.deepEqual(lines, [
    '  workflow CreateZone, operation create-zone03',
    '  ✓ network: 2 steps',
    '  − deleted: dns',
  ]);
});

test('a long silence prints the running steps, and a question is printed immediately and only once', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const { narrator, lines } = narrate(t, async (output) => {
    const screen = output.presenter?.follow(OPERATION);
    screen?.show(shown([step('dns', 'running')]));
    t.mock.timers.tick(DEMO_STATUS_INTERVAL_MS - 1);
    assert.equal(lines.length, 1);
    t.mock.timers.tick(1);
    assert.match(lines.at(-1) ?? '', /^ {2}… .*making dns/);
    const question = {
      id: 'failure-1',
      text: 'retry?',
      choices: ['retry'],
      default: 'retry',
      deadline: '2030-01-01T00:00:00Z',
    };
    screen?.show(
      shown([step('dns', 'failed', { error: 'denied\nby policy' })], {
        operation: OPERATION.id,
        waits: [],
        question,
      }),
    );
    t.mock.timers.tick(10 * DEMO_STATUS_INTERVAL_MS);
    return 0;
  });
  await narrator.run([]);
  assert.deepEqual(lines.slice(2, 5), [
    '  ✗ dns: denied\nby policy',
    '  asks: retry?',
    '  answer with: zonewright op decide create-zone03 <retry>',
  ]);
  assert.equal(lines.length, 6);
});

test('the closing hints list only commands that work, and warn if another context is selected', () => {
  const zone = { zone: 'zone03', domain: 'zone03.example.com', border: '192.0.2.1', allowsSsh: true };
  const options = { temporalUi: 'http://ui', hasService: true, userContext: undefined };
  assert.match(
    formatDemoNextSteps(zone, options),
    /service logs zone03 web[^]*zone tunnel zone03 -- kubectl get nodes/,
  );
  assert.doesNotMatch(formatDemoNextSteps(zone, options), /export/);
  assert.doesNotMatch(formatDemoNextSteps({ ...zone, allowsSsh: false }, options), /logs|tunnel/);
  assert.doesNotMatch(formatDemoNextSteps(zone, { ...options, hasService: false }), /logs|curl/);
  assert.match(
    formatDemoNextSteps(zone, { ...options, userContext: 'prod' }),
    /:\n {2}export ZONEWRIGHT_CONTEXT=sandbox /,
  );
});

test('commands are printed in a form that the user can run', (t) => {
  const folder = realpathSync(createTestUser(t).folder);
  const root = join(folder, 'app/node_modules/zonewright');
  const launcher = join(root, 'bin/cli.mjs');
  const localBin = join(folder, 'app/node_modules/.bin');
  const globalBin = join(folder, 'bin');
  const otherBin = join(folder, 'other');
  for (const one of [dirname(launcher), localBin, globalBin, otherBin, join(folder, 'app/deploy')])
    mkdirSync(one, { recursive: true });
  for (const file of [launcher, join(otherBin, 'zonewright')]) writeFileSync(file, '');
  for (const bin of [localBin, globalBin]) symlinkSync(launcher, join(bin, 'zonewright'));
  const name = (cwd: string, path: string): string => commandName({ cwd, path }, root);
  assert.equal(name(folder, globalBin), 'zonewright');
  assert.equal(name(root, ''), 'npx zonewright');
  assert.equal(name(join(folder, 'app/deploy'), localBin), 'npx zonewright');
  assert.equal(name(folder, ''), launcher);
  assert.equal(name(folder, `${otherBin}:${globalBin}`), launcher);
  assert.equal(commandLine(['init', "Bob's zone"], 'zonewright'), `zonewright init 'Bob'"'"'s zone'`);
  assert.deepEqual(
    ['/a/b/zone.yaml', '/a/zone.yaml', '/a/b/-zone.yaml'].map((path) => displayPath(path, '/a/b')),
    ['zone.yaml', '/a/zone.yaml', './-zone.yaml'],
  );
});
