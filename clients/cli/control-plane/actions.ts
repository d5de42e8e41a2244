/** The actions of `zonewright control-plane`, by the name of their command. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { loadContext } from '../../../connections/contexts.ts';
import { EXIT, type ExitCode } from '../../../connections/errors.ts';
import { planDown } from '../../control-plane/down.ts';
import {
  Installer,
  requireInstallation,
  withControlPlaneAccount,
  type ControlPlaneChange,
  type ControlPlaneAccount,
} from '../../control-plane/installer.ts';
import { remainsText } from '../../control-plane/remains.ts';
import { readSettings } from '../../../connections/control-plane/documents.ts';
import { readStatus, statusText, withSafeguardWarnings } from '../../control-plane/status.ts';
import { planUp, type UpOptions } from '../../control-plane/up.ts';
import { planUpdate, type UpdateOptions } from '../../control-plane/update.ts';
import { planUpgrade, type UpgradeOptions } from '../../control-plane/upgrade.ts';
import { ask, canAsk, confirm } from '../../terminal/confirm.ts';
import type { Output } from '../../terminal/output.ts';
import { selectOnlyContext } from '../../project/only-context.ts';
import type { ControlPlaneStatus, UpResult } from '../../../domain/control-plane/results.ts';
import { withLock } from '../../../toolchain/lock.ts';
import { dataFolder } from '../../serve/data-folder.ts';
import { busyError } from '../../control-plane/state/lock.ts';
import type { ServerSettings } from '../../../domain/control-plane/installation.ts';
import { planSlack } from '../../control-plane/slack.ts';
import { readMachineLog } from '../../control-plane/machine-log.ts';

interface ChangeOptions {
  readonly plan?: true;
  readonly yes?: true;
}

type Action<Options = object> = (output: Output, options: Options & ChangeOptions) => Promise<ExitCode>;

/** The lock in the bucket cannot keep two commands apart before the bucket exists. */
function aloneOnThisComputer(body: (account: ControlPlaneAccount) => Promise<ExitCode>): Promise<ExitCode> {
  const current = loadContext();
  const folder = dataFolder(current.name);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  return withLock(join(folder, 'control-plane.lock'), () => withControlPlaneAccount(current, body), {
    onWait: (pid) => {
      throw busyError(`process ${pid}`);
    },
  });
}

/** Returns an action that plans a change under the lock, asks, and applies it. */
const changing =
  <Options, Result>(
    command: string,
    planChange: (installer: Installer, options: Options) => Promise<ControlPlaneChange<Result>>,
    print: (output: Output, result: Result) => ExitCode,
  ): Action<Options> =>
  (output, options) =>
    aloneOnThisComputer(async (account) => {
      const installer = new Installer(account, command, (line) => output.progress(line));
      try {
        if (account.hasBucket && !options.plan) await installer.lock();
        const change = await planChange(installer, options);
        if (options.plan) {
          output.result({ format: 'control-plane-plan/1', plan: change.plan }, change.plan.join('\n'));
          return EXIT.done;
        }
        output.progress(change.plan.join('\n'));
        await confirm(output, { question: change.question, yes: options.yes });
        // The user may have taken any time to answer.
        if (account.hasBucket) await installer.lock();
        return print(output, await change.apply());
      } finally {
        await installer.close();
      }
    });

function printStatus(
  output: Output,
  { next = [], ...found }: ControlPlaneStatus & Partial<UpResult>,
): ExitCode {
  output.result({ format: 'control-plane/1', ...found, next }, [statusText(found), ...next].join('\n'));
  return found.healthy ? EXIT.done : EXIT.refused;
}

export const up: Action<UpOptions> = (output, options) => {
  const selected = selectOnlyContext();
  if (selected !== undefined) output.progress(`selected context "${selected}"`);
  // --yes approves the installation, not a request to AWS in the user's name.
  const isInteractive = canAsk(output) && !options.yes && !options.plan;
  return changing('up', planUp, printStatus)(output, { ...options, ...(isInteractive && { ask }) });
};
export const update: Action<UpdateOptions> = changing('update', planUpdate, printStatus);
export const upgrade: Action<UpgradeOptions> = changing('upgrade', planUpgrade, printStatus);

export const slack: Action<{ readonly off?: true; readonly channel?: string }> = async (output, options) => {
  // oxlint-disable-next-line no-restricted-imports -- this command installs the bot
  const { joinSlackChannel, readSlackInstallation } = await import('../../slack/installation.ts');
  const plan = async (installer: Installer): Promise<ControlPlaneChange<ControlPlaneStatus>> => {
    let wanted: ServerSettings['slack'];
    const change = await planSlack(
      installer,
      async (present) =>
        (wanted = options.off ? undefined : await readSlackInstallation(output, options, present)),
    );
    return {
      ...change,
      async apply() {
        if (wanted) await joinSlackChannel(wanted);
        return change.apply();
      },
    };
  };
  return changing('slack', plan, printStatus)(output, options);
};

export const down: Action = changing('down', planDown, (output, remains) => {
  output.result({ format: 'remains/1', remains }, remainsText(remains));
  return EXIT.done;
});

export const status: Action = (output) =>
  withControlPlaneAccount(loadContext(), async (account) => {
    const record = requireInstallation(account);
    return printStatus(
      output,
      await withSafeguardWarnings(account, record, await readStatus(account, record)),
    );
  });

export const logs: Action = (output) =>
  withControlPlaneAccount(loadContext(), async (account) => {
    return printText(output, (await readMachineLog(account, requireInstallation(account))).join('\n'));
  });

export const context: Action = (output) =>
  withControlPlaneAccount(loadContext(), async (account) => {
    const settings = await readSettings(account, requireInstallation(account).wanted);
    return printText(output, stringify(settings.context, { lineWidth: 0 }).trimEnd());
  });

function printText(output: Output, text: string): ExitCode {
  output.result({ format: 'text/1', text }, text);
  return EXIT.done;
}
