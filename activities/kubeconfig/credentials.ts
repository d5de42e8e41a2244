/** The credentials of a kubeconfig's user: a client certificate, a token, or what an `exec` plugin returns. */
import { spawn } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { z } from 'zod';
import { MINUTE } from '../../domain/durations.ts';
import { inlineOrFile, type Kubeconfig, type KubeconfigUser } from './files.ts';

export interface Credentials {
  readonly token?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  /** When they must be obtained again. */
  readonly staleAt: number;
}

/** Long enough for a user to sign in with a browser. */
const PLUGIN_TIMEOUT_MS = 5 * MINUTE;

export async function obtainCredentials(kubeconfig: Kubeconfig): Promise<Credentials> {
  const { user } = kubeconfig;
  const cert = inlineOrFile(user['client-certificate-data'], user['client-certificate'], user.folder);
  const key = inlineOrFile(user['client-key-data'], user['client-key'], user.folder);
  const token = inlineOrFile(undefined, user.tokenFile, user.folder)?.trim() || user.token || undefined;
  if (!cert && !token && user.exec) return runPlugin(kubeconfig, user.exec);
  if (!cert && !token && user['auth-provider'])
    throw new Error(
      `its user has the auth-provider "${user['auth-provider'].name}"; expected a certificate, a token or an exec plugin`,
    );
  if (cert && !key) throw new Error('its user has a client certificate, but no "client-key"');
  const expiresAt = cert && new X509Certificate(cert).validToDate;
  if (expiresAt && expiresAt < new Date() && !token)
    throw new Error(`its client certificate expired at ${expiresAt.toISOString()}`);
  // Another program may renew the files.
  return { cert, key, token, staleAt: Date.now() + MINUTE };
}

const execCredentialSchema = z.object({
  status: z.object({
    token: z.string().optional(),
    clientCertificateData: z.string().optional(),
    clientKeyData: z.string().optional(),
    expirationTimestamp: z.string().nullish(),
  }),
});

type Plugin = NonNullable<KubeconfigUser['exec']>;

/** https://kubernetes.io/docs/reference/access-authn-authz/authentication/#client-go-credential-plugins */
async function runPlugin(kubeconfig: Kubeconfig, plugin: Plugin): Promise<Credentials> {
  const { command, args, env } = plugin;
  const child = spawn(
    command.includes('/') ? resolve(kubeconfig.user.folder, command) : command,
    args ?? [],
    {
      env: {
        ...process.env,
        ...Object.fromEntries((env ?? []).map(({ name, value }) => [name, value])),
        KUBERNETES_EXEC_INFO: JSON.stringify(execInfo(kubeconfig, plugin)),
      },
      // A plugin prints there how to sign in.
      stdio: ['ignore', 'pipe', 'inherit'],
      timeout: PLUGIN_TIMEOUT_MS,
    },
  );
  const [[code], output] = await Promise.all([once(child, 'exit'), text(child.stdout)]).catch(
    (error: Error) =>
      Promise.reject(new Error(`its exec plugin "${command}" cannot be run: ${error.message}`)),
  );
  if (code !== 0) throw new Error(`its exec plugin "${command}" has failed with exit code ${code}`);
  try {
    const { status } = execCredentialSchema.parse(JSON.parse(output));
    const leftMs = Date.parse(status.expirationTimestamp ?? '') - Date.now();
    const staleAt = Number.isNaN(leftMs)
      ? Infinity
      : Date.now() + Math.max(1_000, leftMs - MINUTE, leftMs / 2);
    return { token: status.token, cert: status.clientCertificateData, key: status.clientKeyData, staleAt };
  } catch {
    throw new Error(`its exec plugin "${command}" has printed no ExecCredential`);
  }
}

function execInfo({ cluster }: Kubeconfig, { apiVersion, provideClusterInfo }: Plugin): object {
  const about = provideClusterInfo && {
    server: cluster.server,
    'tls-server-name': cluster['tls-server-name'],
    'certificate-authority-data': Buffer.from(caOf(cluster) ?? '').toString('base64'),
    config: cluster.extensions?.find(({ name }) => name === 'client.authentication.k8s.io/exec')?.extension,
  };
  return {
    apiVersion,
    kind: 'ExecCredential',
    spec: { interactive: false, ...(about && { cluster: about }) },
  };
}

export const caOf = (cluster: Kubeconfig['cluster']): string | undefined =>
  inlineOrFile(cluster['certificate-authority-data'], cluster['certificate-authority'], cluster.folder);
