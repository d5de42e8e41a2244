/** Reads what the user gives docker-compose.yml: a context with its files, and the variables of `.env`. */
import { existsSync, readFileSync } from 'node:fs';
import { isAbsolute, join, relative } from 'node:path';
import { ClientError } from '../../connections/errors.ts';
import { readFileUpToLimit } from '../../connections/read-limited.ts';
import { type ContextFile, contextSchema } from '../../domain/context.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import { parseYaml } from '../../domain/input/yaml.ts';
import { payloadKmsKeysOf } from '../../domain/payload-encryption.ts';
import { type AwsKeys, separateKeys, type Variables } from './credentials.ts';

type ZoneProxy = NonNullable<ContextFile['zoneProxy']>;

export interface UserSettings {
  /** The context as the user wrote it, without the schema's defaults. */
  readonly context: ContextFile & { readonly zoneProxy: ZoneProxy };
  readonly keys: AwsKeys;
  /** True if a path of the host is below CONTEXT_HOME. */
  readonly isMounted: (path: string) => boolean;
  /** Reads the file at a path of the host. @param key the context key that names the file */
  readonly readFile: (key: string, path: string) => Buffer;
  /** The Slack bot's secrets that exist, by file name. */
  readonly slackSecrets: Readonly<Record<string, Buffer>>;
}

/** The variables that override the context's certificate files. */
const CERTIFICATE_VARIABLES: Readonly<Record<string, string>> = {
  'zoneProxy.certFile': 'ZONE_PROXY_CERTIFICATE_FILE',
  'zoneProxy.keyFile': 'ZONE_PROXY_KEY_FILE',
};

const SLACK_SECRET_VARIABLES = {
  'slack-bot-token': 'SLACK_BOT_TOKEN_FILE',
  'slack-signing-secret': 'SLACK_SIGNING_SECRET_FILE',
} as const;

/**
 * @param mounts the folder in which the host's paths are mounted: `project` is the folder of docker-compose.yml, and the
 *   other entries are named after the variable that holds their path
 * @throws {ClientError} or {InvalidInput} if a setting is missing or wrong
 */
export function readUserSettings(env: Variables, mounts: string): UserSettings {
  const settings = fromContext(env, mounts);
  const slackSecrets: Record<string, Buffer> = {};
  for (const [name, variable] of Object.entries(SLACK_SECRET_VARIABLES)) {
    const path = env[variable] ? join(mounts, variable) : join(mounts, 'project/secrets', name);
    if (env[variable] || existsSync(path))
      slackSecrets[name] = readMounted(path, env[variable] || `./secrets/${name}`, variable);
  }
  const readFile = (key: string, path: string): Buffer => {
    const variable = CERTIFICATE_VARIABLES[key] ?? '';
    const override = env[variable];
    return override ? readMounted(join(mounts, variable), override, variable) : settings.readFile(key, path);
  };
  return { ...settings, readFile, slackSecrets };
}

function readMounted(mounted: string, hostPath: string, setting: string): Buffer {
  try {
    return readFileSync(mounted);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new ClientError('usage', `Cannot read "${hostPath}" (${code})`, {
      expectation: `a file for ${setting}`,
    });
  }
}

function fromContext(env: Variables, mounts: string): Omit<UserSettings, 'slackSecrets'> {
  const { CONTEXT_HOME: home = '', CONTEXT_NAME: name } = env;
  if (!name) {
    throw new ClientError('usage', 'Cannot use .env: CONTEXT_NAME is not set', {
      expectation: 'CONTEXT_NAME and CONTEXT_HOME, as in .env.example',
    });
  }
  const mounted = join(mounts, 'CONTEXT_HOME');
  const file = [`contexts/${name}.yaml`, `contexts/${name}.yml`].find((one) =>
    existsSync(join(mounted, one)),
  );
  if (!isAbsolute(home) || file === undefined) {
    throw new ClientError('usage', `Cannot find context "${name}" in CONTEXT_HOME "${home}"`, {
      expectation: `the absolute path of the folder that contains "contexts/${name}.yaml", such as "/home/alice/.config/zonewright"`,
    });
  }
  const where = `context "${name}" (${join(home, file)})`;
  const written = parseYaml(readFileUpToLimit(join(mounted, file)), where, contextSchema);
  const context = parse(contextSchema, written, where);
  const { temporal, zoneProxy } = context;
  const issues = composeIssues(context, env);
  if (zoneProxy === undefined || issues.length > 0) throw new InvalidInput(where, issues);
  const isMounted = (path: string): boolean => isAbsolute(path) && !relative(home, path).startsWith('../');
  return {
    isMounted,
    context: { ...(written as ContextFile), temporal, zoneProxy },
    keys: separateKeys(env, payloadKmsKeysOf(context).length > 0),
    readFile: (key, path) => {
      if (isMounted(path))
        return readMounted(join(mounted, relative(home, path)), path, `"${key}" of ${where}`);
      const alternative = key in CERTIFICATE_VARIABLES ? `, or ${CERTIFICATE_VARIABLES[key]} in .env` : '';
      const expected = `an absolute path below CONTEXT_HOME, "${home}"${alternative}`;
      throw new InvalidInput(where, [{ path: key, value: path, expected }]);
    },
  };
}

/** The CLI on the host uses the same context, so it must describe the ports that Compose publishes. */
function composeIssues({ temporal, zoneProxy }: ContextFile, env: Variables): InputIssue[] {
  const portIssues = (path: string, value: string, variable: string): InputIssue[] =>
    value.endsWith(`:${env[variable]}`)
      ? []
      : [{ path, value, expected: `port ${env[variable]}, or its port as ${variable} in .env` }];
  const issues = portIssues('temporal.address', temporal.address, 'TEMPORAL_PORT');
  if (temporal.tls !== undefined) {
    const expected = 'no TLS settings: docker-compose.yml runs its own Temporal, without TLS';
    issues.push({ path: 'temporal.tls', value: temporal.tls, expected });
  }
  if (zoneProxy?.users !== undefined) {
    const expected =
      'no listener for users: docker-compose.yml publishes no port for it; use "zonewright serve"';
    issues.push({ path: 'zoneProxy.users', value: zoneProxy.users, expected });
  }
  if (zoneProxy?.listen === undefined) {
    const expected =
      'the settings that "zonewright init" writes: zones reach Temporal only through the proxy';
    return [...issues, { path: 'zoneProxy', value: undefined, expected }];
  }
  return [...issues, ...portIssues('zoneProxy.listen', zoneProxy.listen, 'ZONE_PROXY_PORT')];
}
