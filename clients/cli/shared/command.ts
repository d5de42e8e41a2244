/** Extends commander's `Command` with usage examples, which appear in the help and in `docs/reference/cli.md`. */
import { Command, type HelpContext } from 'commander';

export interface CommandExample {
  /** The command line without the leading `zonewright`. */
  readonly args: string;
  readonly comment: string | undefined;
}

/** Maximum number of subcommand examples in the help of a command group. */
const GROUP_EXAMPLES = 3;

export class CliCommand extends Command {
  declare readonly commands: readonly CliCommand[];
  readonly #examples: CommandExample[] = [];

  handler: object | undefined;

  override action(handler: Parameters<Command['action']>[0]): this {
    this.handler = handler;
    return super.action(handler);
  }

  override createCommand(name?: string): CliCommand {
    return new CliCommand(name);
  }

  example(args: string, comment?: string): this {
    this.#examples.push({ args, comment });
    return this;
  }

  /** This command's examples. A group that has none shows one from each of its first subcommands. */
  examples(): readonly CommandExample[] {
    if (this.#examples.length > 0) return this.#examples;
    return this.visibleCommands()
      .flatMap((command) => command.examples().slice(0, 1))
      .slice(0, GROUP_EXAMPLES);
  }

  /** The subcommands that the help lists. */
  visibleCommands(): CliCommand[] {
    const visible = this.createHelp().visibleCommands(this);
    return this.commands.filter((command) => visible.includes(command));
  }

  // `addHelpText` would write the examples separately, and `--help --json` would print two documents.
  override helpInformation(context?: HelpContext): string {
    const help = super.helpInformation(context);
    const lines = formatCommandExamples(this.examples()).map((line) => (line === '' ? '' : `  ${line}`));
    return lines.length === 0 ? help : `${help}\nExamples:\n${lines.join('\n')}\n`;
  }
}

/** Formats examples as lines of a shell script, each below its comment. */
export const formatCommandExamples = (examples: readonly CommandExample[]): string[] =>
  examples.flatMap(({ args, comment }, index) => [
    ...(index === 0 ? [] : ['']),
    ...(comment === undefined ? [] : [`# ${comment}`]),
    `zonewright ${args}`,
  ]);
