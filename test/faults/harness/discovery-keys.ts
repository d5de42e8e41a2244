import { MACHINE_CONFIG_PATH } from '../../../domain/machine-config.ts';
import { inside, type Machine } from '../../system/machines.ts';

/** The command that runs `etcdctl` with JSON output on a machine. */
export const ETCDCTL = ['env', 'ETCDCTL_API=3', 'etcdctl', '-w', 'json'] as const;

/** Fields that agents may rewrite at any time. */
const VOLATILE = new Set(['revision', 'drained', 'draining', 'counts', 'unreached', 'at', 'uid', 'bootId']);
/** Keys that are not compared: a change marker, and DNS names and groups, which are updated asynchronously. */
const NOT_COMPARED = ['/projector/changed', '/skydns/', '/groups/'];

/** Returns the `etcdctl` flags for reaching the discovery etcd from a border, or `undefined` if the zone has none. */
export async function discoveryAccess(border: Machine): Promise<string[] | undefined> {
  const config = JSON.parse(await inside(border, 'cat', MACHINE_CONFIG_PATH)) as {
    cluster: { discovery?: { endpoints: readonly string[] } };
  };
  const { discovery } = config.cluster;
  if (discovery === undefined) return undefined;
  const pki = '/etc/zonewright/pki';
  return [
    `--cacert=${pki}/discovery-ca.crt`,
    `--endpoints=${discovery.endpoints.join(',')}`,
    `--cert=${pki}/discovery-operator.crt`,
    `--key=${pki}/discovery-operator.key`,
  ];
}

/** Keys of a zone's discovery etcd with their values. */
export async function discoveryKeys(border: Machine): Promise<string[]> {
  const access = await discoveryAccess(border);
  if (access === undefined) return [];
  const answer = await inside(border, ...ETCDCTL, ...access, 'get', '--prefix', '/');
  const { kvs = [] } = JSON.parse(answer) as { kvs?: { key: string; value: string }[] };
  return kvs
    .map(({ key, value }) => [decoded(key), decoded(value)] as const)
    .filter(([key]) => !NOT_COMPARED.some((one) => key.startsWith(one)))
    .map(([key, value]) => `discovery ${key} ${withoutVolatileFields(value)}`);
}

const decoded = (base64: string): string => Buffer.from(base64, 'base64').toString();

function withoutVolatileFields(text: string): string {
  try {
    return JSON.stringify(JSON.parse(text, (key, value: unknown) => (VOLATILE.has(key) ? undefined : value)));
  } catch {
    return text;
  }
}
