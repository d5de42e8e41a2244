/** Reads kubeconfig files by kubectl's rules. No error quotes a file, because it can hold a key. */
import { existsSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, dirname, join, resolve } from 'node:path';
import { parse } from 'yaml';
import { z } from 'zod';
import { ZonewrightError } from '../../domain/errors.ts';

const text = z.string().nullish();

const clusterSchema = z.object({
  server: text,
  'certificate-authority': text,
  'certificate-authority-data': text,
  'insecure-skip-tls-verify': z.boolean().nullish(),
  'tls-server-name': text,
  'proxy-url': text,
  extensions: z.array(z.object({ name: z.string(), extension: z.unknown() })).nullish(),
});

const userSchema = z.object({
  'client-certificate': text,
  'client-certificate-data': text,
  'client-key': text,
  'client-key-data': text,
  token: text,
  tokenFile: text,
  as: text,
  'as-groups': z.array(z.string()).nullish(),
  'auth-provider': z.object({ name: z.string() }).nullish(),
  exec: z
    .object({
      apiVersion: text,
      command: z.string(),
      args: z.array(z.coerce.string()).nullish(),
      env: z.array(z.object({ name: z.string(), value: z.coerce.string() })).nullish(),
      provideClusterInfo: z.boolean().nullish(),
    })
    .nullish(),
});

const fileSchema = z.object({
  'current-context': text,
  clusters: z.array(z.object({ name: z.string(), cluster: clusterSchema.nullish() })).nullish(),
  users: z.array(z.object({ name: z.string(), user: userSchema.nullish() })).nullish(),
  contexts: z
    .array(z.object({ name: z.string(), context: z.object({ cluster: text, user: text }).nullish() }))
    .nullish(),
});

/** `folder` is that of the entry's file, to which its paths are relative. */
export type KubeconfigCluster = z.output<typeof clusterSchema> & { readonly folder: string };
export type KubeconfigUser = z.output<typeof userSchema> & { readonly folder: string };

export interface KubeconfigChoice {
  /** Default: the files in `KUBECONFIG`, or `~/.kube/config`. */
  readonly file?: string | undefined;
  /** Default: the current context. */
  readonly context?: string | undefined;
}

export interface Kubeconfig {
  /** The absolute paths, in the form of `KUBECONFIG`. */
  readonly files: string;
  readonly context: string;
  readonly server: URL;
  readonly cluster: KubeconfigCluster;
  readonly user: KubeconfigUser;
}

export const kubeconfigRefusal = (file: string, why: string): ZonewrightError =>
  new ZonewrightError('InvalidInput', `Cannot use the kubeconfig "${file}": ${why}`);

/** Of several files, the first that has an entry or a current context wins. */
export function readKubeconfig(choice: KubeconfigChoice): Kubeconfig {
  const paths = choice.file === undefined ? defaultPaths() : [resolve(choice.file)];
  const files = paths.join(delimiter);
  const all = paths.map(readOneFile);
  const context = choice.context ?? all.map((one) => one['current-context']).find(Boolean) ?? '';
  const contexts = all.flatMap((one) => one.contexts ?? []);
  const names = contexts.find(({ name }) => name === context)?.context;
  const cluster = all
    .flatMap(({ clusters, folder }) => (clusters ?? []).map((one) => ({ ...one, folder })))
    .find(({ name }) => name === names?.cluster);
  const user = all
    .flatMap(({ users, folder }) => (users ?? []).map((one) => ({ ...one, folder })))
    .find(({ name }) => name === names?.user);
  if (cluster === undefined || (names?.user && user === undefined)) {
    const known = contexts.map(({ name }) => name).join(', ') || 'none';
    throw kubeconfigRefusal(
      files,
      `it has no context "${context}" with a cluster and a user; its contexts: ${known}`,
    );
  }
  const server = URL.parse(cluster.cluster?.server ?? '');
  if (server === null || !/^https?:$/.test(server.protocol))
    throw kubeconfigRefusal(files, `the server of cluster "${cluster.name}" is no https:// URL`);
  return {
    files,
    context,
    server,
    cluster: { ...cluster.cluster, folder: cluster.folder },
    user: { ...user?.user, folder: user?.folder ?? '' },
  };
}

/** kubectl passes over a listed file that does not exist. */
function defaultPaths(): string[] {
  const listed = (process.env['KUBECONFIG'] || join(homedir(), '.kube', 'config'))
    .split(delimiter)
    .filter(Boolean)
    .map((path) => resolve(path));
  return listed.some(existsSync) ? listed.filter(existsSync) : listed;
}

function readOneFile(path: string): z.output<typeof fileSchema> & { readonly folder: string } {
  try {
    const document: unknown = parse(readFileSync(path, 'utf8'), {
      logLevel: 'error',
      uniqueKeys: false,
      merge: true,
    });
    return { ...fileSchema.parse(document ?? {}), folder: dirname(path) };
  } catch (error) {
    const { syscall, message } = error as NodeJS.ErrnoException;
    throw kubeconfigRefusal(path, syscall === undefined ? 'it is not a valid kubeconfig' : message);
  }
}

/** The content of a field that has a `-data` form and a form with a path. */
export function inlineOrFile(
  data: string | null | undefined,
  path: string | null | undefined,
  folder: string,
): string | undefined {
  if (data) return Buffer.from(data, 'base64').toString();
  return path ? readFileSync(resolve(folder, path), 'utf8') : undefined;
}
