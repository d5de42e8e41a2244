/**
 * The `configure` service of docker-compose.yml. It splits the user's context, files and AWS keys into one volume for each
 * service, so that no other container mounts a secret that it does not need. It runs as root, because the user's files
 * are private and the other containers run as another user.
 */
import { chownSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import type { ContextFile } from '../../domain/context.ts';
import { exitWithError } from '../exit.ts';
import { writeAtomically } from '../../connections/atomic-write.ts';
import { credentialsFile, type Service, SERVICES, type Variables } from './credentials.ts';
import { readUserSettings, type UserSettings } from './user-settings.ts';

/** Where each service mounts its volume. */
const HOME = '/config';
/** The id of the image's user and group `node`. */
const NODE_USER = 1000;
/** Only root can give files to another user. */
const IMAGE_USER = process.getuid?.() === 0 ? { uid: NODE_USER, gid: NODE_USER } : undefined;

interface ServiceConfiguration {
  readonly context: ContextFile;
  /** The contents of the volume's `files` folder, by name. */
  readonly files: Readonly<Record<string, Buffer | string>>;
}

/** Adds a host file to a service's volume, and returns its path in the container. */
type CopyFile = (key: string, path: string) => string;

function configurationOf(service: Service, settings: UserSettings): ServiceConfiguration {
  const files: Record<string, Buffer | string> = service === 'slack' ? { ...settings.slackSecrets } : {};
  const key = settings.keys[service];
  if (key !== undefined) files['aws-credentials'] = credentialsFile(key);
  const copy: CopyFile = (name, path) => {
    files[name] = settings.readFile(name, path);
    return `${HOME}/files/${name}`;
  };
  const { temporal, aws, zoneProxy, payloadEncryption, prices } = settings.context;
  const context: ContextFile = {
    ...settings.context,
    temporal: {
      address: 'temporal:7233',
      namespace: temporal.namespace,
      plaintext: true,
      ...(temporal.ui !== undefined && { ui: temporal.ui }),
    },
    aws: awsSettings(service, aws),
    zoneProxy: zoneProxySettings(service, zoneProxy, copy),
  };
  // A file elsewhere may be one of the image's own, such as the system's trust store.
  if (aws.caFile !== undefined && settings.isMounted(aws.caFile))
    context.aws.caFile = copy('aws.caFile', aws.caFile);
  if (prices !== undefined) context.prices = copy('prices', prices);
  if (payloadEncryption !== undefined) {
    const keys = payloadEncryption.keys.map((one, index) =>
      one.file === undefined ? one : { ...one, file: copy(`payloadEncryption.keys.${index}.file`, one.file) },
    );
    context.payloadEncryption = { ...payloadEncryption, keys };
  }
  return { context, files };
}

/** Leaves out the user's own credentials, and the IAM roles of the other services. */
function awsSettings(service: Service, aws: ContextFile['aws']): ContextFile['aws'] {
  const { profile: _profile, credentials: _credentials, roles = {}, ...shared } = aws;
  const own = Object.entries(roles).filter(([name]) => name === service);
  return own.length === 0 ? shared : { ...shared, roles: Object.fromEntries(own) };
}

/** Every service gets the CA's certificate, which is public. Only the proxy gets a key. */
function zoneProxySettings(
  service: Service,
  {
    address,
    checkReachability,
    formerNamespaces,
    certFile = '',
    keyFile = '',
    caFile,
    caKeyFile,
  }: UserSettings['context']['zoneProxy'],
  copy: CopyFile,
): UserSettings['context']['zoneProxy'] {
  const common = {
    address,
    listen: '0.0.0.0:7234',
    ...(service !== 'workflows' && checkReachability !== undefined && { checkReachability }),
    // A proxy with its own CA creates these files, and they outlive its container.
    certFile: `${HOME}/issued/zone-proxy.crt`,
    keyFile: `${HOME}/issued/zone-proxy.key`,
    ...(caFile !== undefined && { caFile: copy('zoneProxy.caFile', caFile) }),
  };
  if (service !== 'zone-proxy') return common;
  const own = { ...common, ...(formerNamespaces !== undefined && { formerNamespaces }) };
  if (caKeyFile !== undefined) return { ...own, caKeyFile: copy('zoneProxy.caKeyFile', caKeyFile) };
  return {
    ...own,
    certFile: copy('zoneProxy.certFile', certFile),
    keyFile: copy('zoneProxy.keyFile', keyFile),
  };
}

function giveToImageUser(folder: string): void {
  if (IMAGE_USER !== undefined) chownSync(folder, IMAGE_USER.uid, IMAGE_USER.gid);
}

/** Makes a folder hold exactly these files. Each is replaced atomically, because a running service may be reading it. */
function replaceFiles(folder: string, files: ServiceConfiguration['files']): void {
  mkdirSync(folder, { recursive: true });
  giveToImageUser(folder);
  for (const name of readdirSync(folder)) if (!(name in files)) rmSync(join(folder, name));
  for (const [name, content] of Object.entries(files))
    writeAtomically(join(folder, name), content, { mode: 0o600, owner: IMAGE_USER });
}

/**
 * Writes the volume of each service. It writes nothing unless all settings are valid.
 *
 * @param mounts the folder in which the host's files are mounted
 * @param volumes the folder in which each volume is mounted under the name of its service
 */
export function configureServices(env: Variables, mounts: string, volumes: string): void {
  const settings = readUserSettings(env, mounts);
  const configurations = SERVICES.map((service) => [service, configurationOf(service, settings)] as const);
  for (const [service, { context, files }] of configurations) {
    const volume = join(volumes, service);
    replaceFiles(join(volume, 'files'), files);
    replaceFiles(join(volume, 'contexts'), { 'compose.yaml': stringify(context) });
    giveToImageUser(volume);
  }
  replaceFiles(join(volumes, 'ui'), { namespace: settings.context.temporal.namespace });
}

if (import.meta.main) {
  try {
    configureServices(process.env, '/host', '/volumes');
  } catch (error) {
    exitWithError(error);
  }
}
