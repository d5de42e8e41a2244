/** `zonewright completion <shell>`: a script by which the shell asks this command what may come next. */
import { Argument, type Command } from 'commander';
import { modulePath } from '../../bin/installation.ts';
import { verb } from '../terminal/output.ts';
import { offersFor, type Offer } from './offers.ts';

const SHELLS = { bash, zsh, fish } as const;

/** How each shell wants what it is offered: bash shows words alone. */
const LINES: Readonly<Record<keyof typeof SHELLS, (offer: Offer) => string>> = {
  bash: ({ word }) => word,
  zsh: ({ word, about }) =>
    [word, about]
      .filter(Boolean)
      .map((text) => text.replaceAll(':', '\\:'))
      .join(':'),
  fish: ({ word, about }) => `${word}\t${about}`,
};

/** The prompt waits no longer, whatever does not answer. */
const PATIENCE_MS = 2_000;

export function addCompletionCommand(program: Command): void {
  program
    .command('completion')
    .addArgument(new Argument('<shell>').choices(Object.keys(SHELLS)))
    .argument('[words...]', 'instead of the script say what may stand in place of the last of these')
    .description('print a completion script, e.g. source <(zonewright completion bash)')
    .action(
      verb(async (output, shell: keyof typeof SHELLS, words: readonly string[]) => {
        if (words.length === 0) {
          const script = SHELLS[shell]();
          output.result({ format: 'completion/1', shell, script }, script);
          return;
        }
        // Ends calls that are under way as well.
        setTimeout(() => process.exit(), PATIENCE_MS).unref();
        const offers = await offersFor(program, words);
        const text = offers === 'files' ? ':files' : offers.map(LINES[shell]).join('\n');
        output.result({ format: 'text/1', text }, text);
      }),
    );
}

const quoted = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`;

/** Calls this installation directly: the launcher may download Node first, which is too slow for a prompt. */
function askAs(shell: keyof typeof SHELLS): string {
  const cache = process.env['NODE_COMPILE_CACHE'];
  const program = [process.execPath, modulePath('clients/cli/main.ts'), 'completion', shell];
  return ['env', ...(cache === undefined ? [] : [`NODE_COMPILE_CACHE=${cache}`]), ...program]
    .map(quoted)
    .join(' ');
}

function bash(): string {
  return `_zonewright() {
  local IFS=$'\\n' begun=\${COMP_WORDS[COMP_CWORD]}
  COMPREPLY=($(${askAs('bash')} -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null))
  if [[ \${COMPREPLY[0]} == :files ]]; then
    compopt -o filenames 2>/dev/null
    COMPREPLY=($(compgen -f -- "$begun"))
  fi
}
complete -F _zonewright zonewright`;
}

function zsh(): string {
  return `#compdef zonewright
_zonewright() {
  local -a offers
  offers=("\${(@f)$(${askAs('zsh')} -- "\${(@)words[2,CURRENT]}" 2>/dev/null)}")
  case $offers[1] in
    :files) _files ;;
    ?*) _describe zonewright offers ;;
  esac
}
compdef _zonewright zonewright`;
}

function fish(): string {
  return `function __zonewright_offers
  set -l begun (commandline -ct)
  set -l offers (${askAs('fish')} -- (commandline -opc)[2..] "$begun" 2>/dev/null)
  if test "$offers" = :files
    __fish_complete_path "$begun"
  else
    string join \\n -- $offers
  end
end
complete -c zonewright -f -a '(__zonewright_offers)'`;
}
