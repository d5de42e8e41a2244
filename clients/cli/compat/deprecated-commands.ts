/** Commands, flags and values that an earlier release had. They work, print a note on stderr, and are hidden from help. */
import { Option } from 'commander';
import type { CliCommand } from '../shared/command.ts';
import { printDeprecationWarning } from '../../../connections/deprecation.ts';
import { OUTCOMES } from '../../../domain/operations/states.ts';
import { addDecisionShortcutCommand } from '../op/decide.ts';

export function addDeprecatedSpellings(program: CliCommand): void {
  addOpSkip(commandAt(program, 'op'));
  acceptOutcomeAsState(commandAt(program, 'op', 'list'));
  acceptZoneFlag(commandAt(program, 'service', 'list'));
}

function commandAt(program: CliCommand, ...path: readonly string[]): CliCommand {
  return path.reduce((parent, name) => {
    const command = parent.commands.find((one) => one.name() === name);
    if (command === undefined) throw new TypeError(`Cannot find command "${path.join(' ')}"`);
    return command;
  }, program);
}

function addOpSkip(op: CliCommand): void {
  addDecisionShortcutCommand(op, 'skip', { hidden: true }).hook('preAction', () =>
    printDeprecationWarning('"op skip": use "op decide <operation> skip"'),
  );
}

const isOutcome = (value: unknown): boolean => OUTCOMES.some((outcome) => outcome === value);

/** Accepts the deprecated `op list --state <outcome>` as `--outcome`. Help lists only the states of open operations. */
function acceptOutcomeAsState(list: CliCommand): void {
  const state = list.options.find(({ long }) => long === '--state');
  const parseOpenState = state?.parseArg;
  if (state === undefined || parseOpenState === undefined)
    throw new TypeError('Cannot find the choices of "op list --state"');
  state.argParser((value: string, previous: string) =>
    isOutcome(value) ? value : parseOpenState(value, previous),
  );
  list.hook('preAction', () => {
    const value = list.getOptionValue('state') as string | undefined;
    if (!isOutcome(value)) return;
    printDeprecationWarning(`"op list --state ${value}": use --outcome`);
    list.setOptionValue('outcome', value).setOptionValue('state', undefined);
  });
}

/** Accepts the deprecated `service list --zone <zone>` as `service list <zone>`. */
function acceptZoneFlag(list: CliCommand): void {
  list.addOption(new Option('--zone <zone>').hideHelp()).hook('preAction', () => {
    const zone = list.getOptionValue('zone') as string | undefined;
    if (zone === undefined) return;
    printDeprecationWarning('"service list --zone <zone>": use "service list <zone>"');
    if ((list.processedArgs[0] ?? zone) !== zone)
      list.error(`error: --zone ${zone} contradicts the zone argument ${list.processedArgs[0]}`);
    list.processedArgs[0] = zone;
  });
}
