/** Renders the systemd unit that runs `zonewright serve`. */
import { userInfo } from 'node:os';
import { join, resolve } from 'node:path';
import { modulePath } from '../../bin/installation.ts';
import { configHome } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { dataFolder } from './data-folder.ts';
import type { ServeSettings } from './processes.ts';

/** The variables that are copied into the unit. Every user can read a unit, so none of them may hold a secret. */
const COPIED_VARIABLES = [
  'PATH',
  'AWS_PROFILE',
  'AWS_CONFIG_FILE',
  'AWS_SHARED_CREDENTIALS_FILE',
  'XDG_CACHE_HOME',
  'ZONEWRIGHT_CACHE',
  'ZONEWRIGHT_DEBIAN_MIRROR',
  'ZONEWRIGHT_SLACK_POLICY',
  'ZONEWRIGHT_SLACK_PORT',
  'SLACK_BOT_TOKEN_FILE',
  'SLACK_APP_TOKEN_FILE',
  'SLACK_SIGNING_SECRET_FILE',
];

const escapeSpecifiers = (text: string): string => text.replaceAll('%', '%%');
/** Quotes a word as systemd.syntax(7) describes. Its escapes include those of JSON. */
const quote = (word: string): string =>
  /^[\w@+=:,./-]+$/.test(word) ? word : escapeSpecifiers(JSON.stringify(word));

/** A path for a setting that has no quoting. @throws {ClientError} if systemd would read another path, or a new setting */
function unquotedPath(path: string): string {
  if (!/\p{Cc}|[\\ ]$/u.test(path)) return escapeSpecifiers(path);
  throw new ClientError('usage', `Cannot write the path ${JSON.stringify(path)} into a systemd unit`, {
    expectation: 'a folder whose name has no control character, and does not end with a space or a backslash',
  });
}

/** Returns a unit that runs `serve` with these settings, as the current user and in the current directory. */
export function renderSystemdUnit({
  context,
  health,
  metrics,
  workerMetrics,
  notifyFile,
}: ServeSettings): string {
  const command = [
    process.execPath,
    modulePath('clients/cli/main.ts'),
    'serve',
    `--health=${health}`,
    `--metrics=${metrics}`,
    `--worker-metrics=${workerMetrics}`,
    ...(notifyFile === undefined ? [] : [`--notify=${notifyFile}`]),
  ];
  const variables = [
    `ZONEWRIGHT_HOME=${resolve(configHome())}`,
    `ZONEWRIGHT_CONTEXT=${context.name}`,
    ...COPIED_VARIABLES.flatMap((name) => (process.env[name] ? [`${name}=${process.env[name]}`] : [])),
  ];
  return `[Unit]
Description=zonewright control plane (${context.name})
Wants=network-online.target
After=network-online.target

[Service]
User=${userInfo().username}
WorkingDirectory=${unquotedPath(process.cwd())}
${variables.map((variable) => `Environment=${quote(variable)}`).join('\n')}
# Optional, for secrets such as SLACK_BOT_TOKEN.
EnvironmentFile=-${unquotedPath(join(dataFolder(context.name), 'serve.env'))}
ExecStart=${command.map((word) => quote(word).replaceAll('$', () => '$$')).join(' ')}
Restart=always
RestartSec=5
# serve stops its processes in order, Temporal last.
KillMode=mixed
TimeoutStopSec=60
# serve restarts a process that ran out of memory.
OOMPolicy=continue
NoNewPrivileges=yes

[Install]
WantedBy=multi-user.target
`;
}
