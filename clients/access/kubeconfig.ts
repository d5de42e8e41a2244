/** Adds a zone to a user's kubeconfig, preserving its other entries. */
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { stringify } from 'yaml';
import { z } from 'zod';
import { configHome } from '../../connections/contexts.ts';
import { parse } from '../../domain/input/parse.ts';
import { parseYaml } from '../../domain/input/yaml.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import type { ZoneCredentials } from './credentials.ts';
import { hasPublicDomain } from '../../domain/zone/dns/public-domain.ts';
import { balancerDnsName } from '../../domain/zone/layout/endpoints.ts';
import { writeAtomically } from '../../connections/atomic-write.ts';

const named = z.array(z.looseObject({ name: z.string() })).nullish();
const schema = z.looseObject({ clusters: named, users: named, contexts: named });
type Kubeconfig = z.output<typeof schema>;

/** Returns the local port on which `zone tunnel` exposes a zone's API server. It is unique per environment and zone. */
export const apiTunnelPort = ({ spec }: Pick<ZoneManifest, 'spec'>): number =>
  16_000 + spec.environment.index * 16 + spec.zone;

/** The kubeconfig that kubectl uses: https://kubernetes.io/docs/concepts/configuration/organize-cluster-access-kubeconfig/ */
export const defaultKubeconfigPath = (): string =>
  process.env['KUBECONFIG']?.split(':').find((path) => path !== '') ?? join(homedir(), '.kube/config');

/** Path of a separate kubeconfig that holds only this zone. */
export const zoneKubeconfigPath = (domain: string): string =>
  join(configHome(), 'kubeconfigs', `${domain}.yaml`);

/** The fields of a kubeconfig's cluster that locate the API server. */
interface ApiServer {
  readonly server: string;
  readonly 'tls-server-name'?: string;
}

export function apiServerOf(manifest: ZoneManifest): ApiServer {
  const { spec, domain } = manifest;
  const name = `director.${domain}`;
  if (spec.api !== undefined && hasPublicDomain(spec)) return { server: `https://${name}:6443` };
  const balancer = balancerDnsName(manifest, 'director');
  // The certificate of the API server does not have the load balancer's name.
  if (balancer !== undefined) return { server: `https://${balancer}:6443`, 'tls-server-name': name };
  return { server: `https://127.0.0.1:${apiTunnelPort(manifest)}` };
}

/** Adds a zone to a kubeconfig as the current context, embedding the CA and the user's key and certificate. */
export function addZoneToKubeconfig(
  config: Kubeconfig,
  domain: string,
  apiServer: ApiServer,
  { person, authority, certificate, privateKey }: ZoneCredentials,
): object {
  const user = `${person}@${domain}`;
  const base64 = (text: string): string => Buffer.from(text).toString('base64');
  const put = (list: Kubeconfig['clusters'], one: { readonly name: string } & Record<string, unknown>) => [
    ...(list ?? []).filter(({ name }) => name !== one.name),
    one,
  ];
  const cluster = { ...apiServer, 'certificate-authority-data': base64(authority) };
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

/** Reads a kubeconfig. A missing file counts as empty. @throws {InvalidInput} if the file is not a kubeconfig */
export function readKubeconfig(path: string): Kubeconfig {
  if (!existsSync(path)) return {};
  return parse(schema, parseYaml(readFileSync(path), path) ?? {}, path);
}

/** Writes a kubeconfig atomically with mode 0600, regardless of the file's previous mode. */
export function writeKubeconfig(path: string, config: object): void {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  writeAtomically(path, stringify(config), { mode: 0o600 });
}
