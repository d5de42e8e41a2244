/** `zonewright notify`: tells people and programs what needs them. */
import type { Command } from 'commander';
import { EXIT, type ExitCode } from '../../../connections/errors.ts';
import { verb, type Output } from '../../terminal/output.ts';

interface Options {
  readonly file: string;
}

export function addNotifyCommands(program: Command): void {
  const notify = program
    .command('notify')
    .description('tells webhooks, Slack and commands of questions, failures and queues without a worker');
  const add = (
    name: string,
    description: string,
    run: (output: Output, options: Options) => Promise<ExitCode | void>,
  ) =>
    notify
      .command(name)
      .description(description)
      .option('--file <file>', 'who is told of what', 'notify.yaml')
      .action(verb(run));
  add('serve', 'tell them until it is ended; docs/monitoring.md says of what', serve);
  add('test', 'tell each receiver once, also in quiet hours', test);
}

async function serve(output: Output, { file }: Options): Promise<void> {
  const { readReceivers } = await import('../../notify/settings.ts');
  const receivers = await readReceivers(file);
  const { Notifier } = await import('../../notify/notifier.ts');
  const { withAws } = await import('../../../connections/aws.ts');
  const { withTemporal } = await import('../../../connections/session.ts');
  const { untilTold } = await import('../../until-told.ts');
  const log = (line: string) => output.progress(line);
  await withTemporal((session) =>
    withAws(session.context, async (aws) => {
      const told = new AbortController();
      const running = new Notifier({ session, aws, receivers, log }).run(told.signal);
      log(`"${session.context.name}" tells ${receivers.map(({ name }) => `"${name}"`).join(', ')}`);
      await untilTold();
      told.abort();
      await running;
    }),
  );
}

async function test(output: Output, { file }: Options): Promise<ExitCode> {
  const { readReceivers } = await import('../../notify/settings.ts');
  const { loadContext } = await import('../../../connections/contexts.ts');
  const receivers = await readReceivers(file);
  const { sendTest } = await import('../../notify/send-test.ts');
  const results = await sendTest(receivers, loadContext().environment.name);
  const lines = results.map(({ name, error }) =>
    error === undefined ? `${name}: has it` : `${name}: ${error}`,
  );
  output.result({ format: 'notified/1', receivers: results }, lines.join('\n'));
  return results.some(({ error }) => error !== undefined) ? EXIT.failed : EXIT.done;
}
