/** Renders the systemd unit that runs `zonewright serve`. */
import { userInfo } from 'node:os';
import { join, resolve } from 'node:path';
import { existsSync, readFileSync } from 'node:fs';
import { parseEnv } from 'node:util';
import { modulePath } from '../../bin/installation.ts';
import { configHome } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { dataFolder } from './data-folder.ts';
import type { ServeSettings } from './processes.ts';
import { isBackupOnlyContext } from '../../domain/context.ts';

/** The variables that are copied into the unit. Every user can read a unit, so none of them may hold a secret. */
const COPIED_VARIABLES = [
  'PATH',
  'AWS_PROFILE',
  'AWS_CONFIG_FILE',
  'AWS_SHARED_CREDENTIALS_FILE',
  'AWS_REGION',
  'AWS_DEFAULT_REGION',
  'AWS_CA_BUNDLE',
  'AWS_ROLE_ARN',
  'AWS_WEB_IDENTITY_TOKEN_FILE',
  'AWS_EC2_METADATA_DISABLED',
  'NODE_EXTRA_CA_CERTS',
  'SSL_CERT_DIR',
  'SSL_CERT_FILE',
  'TMPDIR',
  'ZONEWRIGHT_ETCD',
  'ZONEWRIGHT_ETCDUTL',
  'ZONEWRIGHT_TEMPORAL',
  'XDG_CACHE_HOME',
  'ZONEWRIGHT_CACHE',
  'ZONEWRIGHT_DEBIAN_MIRROR',
  'ZONEWRIGHT_SLACK_POLICY',
  'ZONEWRIGHT_SLACK_PORT',
  'SLACK_BOT_TOKEN_FILE',
  'SLACK_APP_TOKEN_FILE',
  'SLACK_SIGNING_SECRET_FILE',
];

/** Variables that are copied unless their URL has a user or a password. */
const URL_VARIABLES = /^((https?|all|no)_proxy|AWS_ENDPOINT_URL(_\w+)?)$/i;
/** Variables that can affect `serve`, except `REPLACED_VARIABLES`, which the unit sets itself or only the CLI reads. */
const RELEVANT_VARIABLES = /^(AWS|OTEL|SLACK|ZONEWRIGHT)_|^NODE_(OPTIONS|TLS_|USE_)/;
const REPLACED_VARIABLES = ['ZONEWRIGHT_ACTOR', 'ZONEWRIGHT_CONTEXT', 'ZONEWRIGHT_HOME', 'ZONEWRIGHT_NOTIFY'];

const isCopied = (name: string): boolean =>
  COPIED_VARIABLES.includes(name) || (URL_VARIABLES.test(name) && !process.env[name]?.includes('@'));
const setVariables = (): string[] =>
  Object.keys(process.env)
    .filter((name) => process.env[name])
    .toSorted();
const environmentFile = ({ context }: Pick<ServeSettings, 'context'>): string =>
  join(dataFolder(context.name), 'serve.env');

/** Warns of each variable of this shell that `serve` would use, but that neither the unit nor its environment file sets. */
export function droppedVariableWarnings(settings: ServeSettings): string[] {
  const file = environmentFile(settings);
  const inFile = existsSync(file) ? parseEnv(readFileSync(file, 'utf8')) : {};
  return setVariables()
    .filter((name) => RELEVANT_VARIABLES.test(name) || URL_VARIABLES.test(name))
    .filter((name) => !isCopied(name) && !REPLACED_VARIABLES.includes(name) && !(name in inFile))
    .map((name) => `the unit leaves out ${name}, because every user can read a unit; set it in "${file}"`);
}

/** Without zones, `serve` usually runs beside etcd. Restoring a namespace needs most of this memory. */
const LIMITS_BESIDE_ETCD = `# etcd and the kubelet come first.
CPUWeight=20
IOWeight=20
MemoryMax=2G
OOMScoreAdjust=500
`;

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
    ...setVariables()
      .filter(isCopied)
      .map((name) => `${name}=${process.env[name]}`),
  ];
  return `[Unit]
Description=zonewright control plane (${context.name})
Wants=network-online.target
After=network-online.target

[Service]
User=${userInfo().username}
WorkingDirectory=${unquotedPath(process.cwd())}
${variables.map((variable) => `Environment=${quote(variable)}`).join('\n')}
# Optional, for secrets such as AWS_SECRET_ACCESS_KEY or SLACK_BOT_TOKEN.
EnvironmentFile=-${unquotedPath(environmentFile({ context }))}
ExecStart=${command.map((word) => quote(word).replaceAll('$', () => '$$')).join(' ')}
Restart=always
RestartSec=5
# serve stops its processes in order, Temporal last.
KillMode=mixed
TimeoutStopSec=60
# serve restarts a process that ran out of memory.
OOMPolicy=continue
NoNewPrivileges=yes
${isBackupOnlyContext(context) ? LIMITS_BESIDE_ETCD : ''}
[Install]
WantedBy=multi-user.target
`;
}
