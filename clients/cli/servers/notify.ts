/** `zonewright notify`: sends notifications about events that need attention. */
import type { CliCommand } from '../shared/command.ts';
import { EXIT, type ExitCode } from '../../../connections/errors.ts';
import { commandAction, type Output } from '../../terminal/output.ts';

interface Options {
  readonly file: string;
}

export function addNotifyCommands(program: CliCommand): void {
  const notify = program.command('notify').description('send notifications to webhooks, Slack or commands');
  const add = (
    name: string,
    description: string,
    run: (output: Output, options: Options) => Promise<ExitCode | void>,
  ) =>
    notify
      .command(name)
      .description(description)
      .option('--file <file>', 'notification config file', 'notify.yaml')
      .example(`notify ${name} --file examples/notify.yaml`)
      .action(commandAction(run));
  add(
    'serve',
    'send notifications about operations that need an answer or fail, and task queues without a Temporal worker',
    serve,
  );
  add('test', 'send a test notification to each receiver, ignoring quiet hours', test);
}

async function serve(output: Output, { file }: Options): Promise<void> {
  const { readNotificationReceivers } = await import('../../notify/settings.ts');
  const receivers = await readNotificationReceivers(file);
  const { Notifier } = await import('../../notify/notifier.ts');
  const { withServerAws } = await import('../../../connections/aws.ts');
  const { withTemporal } = await import('../../../connections/session.ts');
  const { waitForShutdownSignal } = await import('../../shutdown-signal.ts');
  const log = (line: string) => output.progress(line);
  await withTemporal((session) =>
    withServerAws(session.context, async (aws) => {
      const stop = new AbortController();
      const running = new Notifier({ session, aws, receivers, log }).run(stop.signal);
      log(
        `sending notifications for "${session.context.name}" to ${receivers.map(({ name }) => `"${name}"`).join(', ')}`,
      );
      await waitForShutdownSignal();
      stop.abort();
      await running;
    }),
  );
}

async function test(output: Output, { file }: Options): Promise<ExitCode> {
  const { readNotificationReceivers } = await import('../../notify/settings.ts');
  const { loadContext } = await import('../../../connections/contexts.ts');
  const receivers = await readNotificationReceivers(file);
  const { sendTestNotifications } = await import('../../notify/send-test.ts');
  const results = await sendTestNotifications(receivers, loadContext().environment.name);
  const lines = results.map(({ name, error }) =>
    error === undefined ? `${name}: delivered` : `${name}: ${error}`,
  );
  output.result({ format: 'notified/1', receivers: results }, lines.join('\n'));
  return results.some(({ error }) => error !== undefined) ? EXIT.failed : EXIT.done;
}
