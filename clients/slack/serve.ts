/** Runs the Slack bot until the process is signalled to stop. */
import { withTemporal } from '../../connections/session.ts';
import type { OperationCommand, ReadCommand } from '../runs/operation-commands.ts';
import type { RequestDependencies } from '../../planning/sources.ts';
import { waitForShutdownSignal } from '../shutdown-signal.ts';
import { SlackBot } from './bot.ts';
import { slackSettings } from './settings.ts';
import { SLACK_EVENTS_PATH } from './transport.ts';

/**
 * Runs the Slack bot, and returns after SIGTERM or SIGINT.
 *
 * @throws {ClientError} at startup, if a setting is missing or Slack rejects it
 */
export async function serveSlack(
  log: (line: string) => void,
  tool: RequestDependencies['tool'],
  commands: readonly (OperationCommand | ReadCommand)[],
): Promise<void> {
  const settings = slackSettings();
  await withTemporal(async (session) => {
    const bot = new SlackBot({ session, settings, log: withoutRepeats(log), tool, commands });
    const port = await bot.start();
    const health = port === 0 ? '' : `, with /healthz on port ${port}`;
    const how =
      settings.delivery.kind === 'socket'
        ? `in socket mode${health}`
        : `on port ${port}, path ${SLACK_EVENTS_PATH}`;
    log(`the Slack bot is listening ${how}; Temporal namespace "${session.context.temporal.namespace}"`);
    await waitForShutdownSignal();
    await bot.stop();
  });
}

const REPEAT_MS = 600_000;

/** A revoked token fails every few seconds, which would push all other servers' lines out of the control plane's log. */
function withoutRepeats(log: (line: string) => void): (line: string) => void {
  const recent = new Set<string>();
  return (line) => {
    if (recent.has(line)) return;
    recent.add(line);
    setTimeout(() => recent.delete(line), REPEAT_MS).unref();
    log(line);
  };
}
