import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { RouterHttps } from '../../domain/discovery/haproxy-http.ts';

export interface HttpsOptions extends Pick<RouterHttps, 'port' | 'hstsSeconds' | 'signIn'> {
  /** The folder in which the HTTPS agent installs certificates. */
  readonly folder: string;
}

/** Reads the router's current HTTPS settings: this border's certificates, and the thumbprint for ACME challenges. */
export function readRouterHttpsSettings(
  { folder, ...settings }: HttpsOptions,
  thumbprint: string | undefined,
): RouterHttps {
  const list = join(folder, 'certificates.list');
  const lines = existsSync(list) ? readFileSync(list, 'utf8').split('\n').filter(Boolean) : [];
  const files = lines.map((line) => line.split(' ')[0] ?? '');
  const hash = createHash('sha256');
  for (const file of files) hash.update(`${file}\n`).update(readFileSync(file));
  return {
    ...settings,
    list,
    thumbprint,
    hosts: files.map((file) => basename(file, '.pem')),
    digest: hash.digest('hex').slice(0, 16),
  };
}
