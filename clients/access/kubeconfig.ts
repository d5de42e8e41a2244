/** A person's kubeconfig: a zone in it, beside whatever else is there. */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { stringify } from 'yaml';
import { z } from 'zod';
import { configHome } from '../../connections/contexts.ts';
import { parse } from '../../domain/input/parse.ts';
import { parseYaml } from '../../domain/input/yaml.ts';
import type { ZoneManifest } from '../../domain/zone/state/manifest.ts';
import type { Entry } from './credentials.ts';

const named = z.array(z.looseObject({ name: z.string() })).nullish();
const schema = z.looseObject({ clusters: named, users: named, contexts: named });
type Kubeconfig = z.output<typeof schema>;

/** Where `zone tunnel` puts a zone's API server on the person's computer: another port for each zone there can be. */
export const apiPort = ({ spec }: Pick<ZoneManifest, 'spec'>): number =>
  16_000 + spec.environment.index * 16 + spec.zone;

/** kubectl's own: https://kubernetes.io/docs/concepts/configuration/organize-cluster-access-kubeconfig/ */
export const kubectlFile = (): string =>
  process.env['KUBECONFIG']?.split(':').find((path) => path !== '') ?? join(homedir(), '.kube/config');

/** One of the zone alone. */
export const ownFile = (domain: string): string => join(configHome(), 'kubeconfigs', `${domain}.yaml`);

/** A kubeconfig in which the zone is the current one; its authority, key and certificate are in it. */
export function withZone(
  config: Kubeconfig,
  domain: string,
  server: string,
  { person, authority, certificate, privateKey }: Entry,
): object {
  const user = `${person}@${domain}`;
  const base64 = (text: string): string => Buffer.from(text).toString('base64');
  const put = (list: Kubeconfig['clusters'], one: { readonly name: string } & Record<string, unknown>) => [
    ...(list ?? []).filter(({ name }) => name !== one.name),
    one,
  ];
  const cluster = { server, 'certificate-authority-data': base64(authority) };
  const pair = { 'client-certificate-data': base64(certificate), 'client-key-data': base64(privateKey) };
  return {
    apiVersion: 'v1',
    kind: 'Config',
    ...config,
    clusters: put(config.clusters, { name: domain, cluster }),
    users: put(config.users, { name: user, user: pair }),
    contexts: put(config.contexts, { name: domain, context: { cluster: domain, user } }),
    'current-context': domain,
  };
}

/** @throws {InvalidInput} when there is something else in the file; it is left as it is */
export function readKubeconfig(path: string): Kubeconfig {
  if (!existsSync(path)) return {};
  return parse(schema, parseYaml(readFileSync(path), path) ?? {}, path);
}

/** For its owner alone, whatever it was before. */
export function writeKubeconfig(path: string, config: object): void {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  const draft = `${path}.${process.pid}`;
  writeFileSync(draft, stringify(config), { mode: 0o600 });
  renameSync(draft, path);
}
