/** Shared setup for the commands that start or plan an operation. Every such command is also a Slack command. */
import type { OperationType } from '../../../domain/operations.ts';
import type { OperationCommand } from '../../runs/operation-commands.ts';
import type { CliCommand } from './command.ts';
import { commandAction } from '../../terminal/output.ts';
import { withStartOptions, type StartOptions } from './operation-options.ts';
import type { OperationRequestBuilder } from './perform.ts';
import { InvalidInput } from '../../../domain/errors.ts';

/** The operation type that a command starts, or the types among which its options choose. */
type StartedTypes = OperationType | readonly OperationType[];

const definitions = new WeakMap<CliCommand, Pick<OperationCommand, 'types' | 'isPlanOnly' | 'prepare'>>();

/** A command's options, and its arguments by name. */
type Given = Readonly<Record<string, unknown>>;

/** Returns the short input's keys whose names differ from the command's options, and `type` if the command can start several. */
export type InputAdapter = (given: Given) => Given & { readonly type?: OperationType };

/** Makes a command start an operation, and adds the common options such as `--plan`. */
export const setStartOperationAction = (
  types: StartedTypes,
  command: CliCommand,
  adapt?: InputAdapter,
): CliCommand => setAction(types, withStartOptions(command), fromShortInput(types, command, adapt), false);

/** Makes a command print an operation's plan, without starting it. */
export const setPrintPlanAction = (
  types: StartedTypes,
  command: CliCommand,
  adapt?: InputAdapter,
): CliCommand => setAction(types, command, fromShortInput(types, command, adapt), true);

/** For a command that starts an operation and also writes a script for a host, which no short input can ask for. */
export const setHostScriptAction = <A extends readonly unknown[]>(
  type: OperationType,
  command: CliCommand,
  prepare: OperationRequestBuilder<A>,
): CliCommand => setAction(type, withStartOptions(command), prepare, false);

const fromShortInput =
  (types: StartedTypes, command: CliCommand, adapt?: InputAdapter): OperationRequestBuilder<unknown[]> =>
  async (sources, ...args) => {
    const named = command.registeredArguments.map((argument, at) => [argument.name(), args[at]] as const);
    const options = args.at(-1) as Given;
    const given = { ...options, ...Object.fromEntries(named) };
    const { type = [types].flat()[0] as OperationType, ...adapted } = adapt?.(given) ?? {};
    const { operations } = await import('../../../domain/operations.ts');
    const { planOperations } = await import('../../../planning/plan-operation.ts');
    const { cadenceFromOptions } = await import('../../schedules/cadence-options.ts');
    const input = Object.entries({ ...given, ...adapted }).filter(
      ([key]) => key in operations[type].shortInput.shape,
    );
    return planOperations(sources, type, Object.fromEntries(input), {
      what: COMMAND,
      cadence: cadenceFromOptions(options),
      count: options['count'] as number | undefined,
      searchesZones: type === 'CleanUp' && options['zones'] === true,
    }).catch((error: unknown) => Promise.reject(withFlagNames(error, command)));
  };

const COMMAND = 'the command';

/** Names the flag that the user typed, instead of its key in the short input. */
function withFlagNames(cause: unknown, { options }: CliCommand): unknown {
  if (!(cause instanceof InvalidInput) || cause.what !== COMMAND) return cause;
  const flagOf = (key: string): string => options.find((one) => one.attributeName() === key)?.long ?? key;
  return new InvalidInput(
    COMMAND,
    cause.issues.map((issue) => ({ ...issue, path: flagOf(issue.path) })),
  );
}

function setAction<A extends readonly unknown[]>(
  types: StartedTypes,
  command: CliCommand,
  prepare: OperationRequestBuilder<A>,
  isPlanOnly: boolean,
): CliCommand {
  definitions.set(command, {
    types: [types].flat(),
    isPlanOnly,
    prepare: async (sources, args, options) =>
      [await prepare(sources, ...([...args, options] as unknown as A))].flat(),
  });
  return command.action(
    commandAction(async (output, ...args: A) => {
      const { performOperation } = await import('./perform.ts');
      const given = args.at(-1) as StartOptions;
      const options = isPlanOnly ? { plan: true, svg: given.svg } : given;
      const { ATTACHED_CLUSTER_OPERATIONS, isAttachedClusterName } =
        await import('../../../domain/attached-cluster.ts');
      const cluster = String(args[0]);
      const mayBeCluster =
        isAttachedClusterName(cluster) &&
        ATTACHED_CLUSTER_OPERATIONS.some((type) => [types].flat().includes(type));
      const target = mayBeCluster ? { cluster, isBackup: types === 'EtcdBackupRestore' } : undefined;
      return performOperation(output, options, (sources) => prepare(sources, ...args), target);
    }),
  );
}

/** Lists the commands below `parent` that start or plan operations. */
export const operationCommands = (parent: CliCommand, path: readonly string[] = []): OperationCommand[] =>
  parent.commands.flatMap((command) => {
    const words = [...path, command.name()];
    const definition = definitions.get(command);
    if (definition === undefined) return operationCommands(command, words);
    return {
      ...definition,
      name: words.join(' '),
      description: command.description(),
      arguments: command.registeredArguments,
      options: command.options,
    };
  });
