/** How Kubernetes lays out its objects in etcd. Keys here are without the prefix, which is usually `/registry/`. */
import { kindOf } from './object.ts';

export interface RegistryKey {
  /** The part that all keys of the kind share, such as `services/specs`. */
  readonly folder: string;
  /** Absent for most built-in kinds. */
  readonly group: string | undefined;
  readonly plural: string;
  readonly namespace: string | undefined;
  readonly name: string;
}

const HISTORIC_FOLDERS = new Map([
  ['controllers', 'replicationcontrollers'],
  ['ingress', 'ingresses'],
  ['minions', 'nodes'],
  ['services/specs', 'services'],
]);
const BOOKKEEPING = ['masterleases', 'peerserverleases', 'ranges'];

/** Returns `undefined` for a key that holds no API object. */
export function parseRegistryKey(key: string): RegistryKey | undefined {
  const parts = key.split('/');
  const [first = ''] = parts;
  const group = first.includes('.') ? first : undefined;
  const head = parts.splice(0, group !== undefined || first === 'services' ? 2 : 1);
  const name = parts.pop();
  if (!name || parts.length > 1 || BOOKKEEPING.includes(first)) return undefined;
  const folder = head.join('/');
  return {
    folder,
    group,
    plural: HISTORIC_FOLDERS.get(folder) ?? head.at(-1) ?? '',
    namespace: parts[0],
    name,
  };
}

/** Reads the provider and the key's name from an encrypted value, which is given as Latin-1. */
export function encryptionOf(value: string): { readonly provider: string; readonly key: string } | undefined {
  const [, provider, key] = /^k8s:enc:(\w+):v\d+:([^:]{1,200}):/.exec(value) ?? [];
  return provider === undefined || key === undefined ? undefined : { provider, key };
}

const OFTEN_ENCRYPTED = new Map([
  ['secrets', 'Secret'],
  ['configmaps', 'ConfigMap'],
]);

/** Reads the kind from a value, which is given as Latin-1. Falls back to the resource's name if it is encrypted. */
export function storedKindOf({ folder, group, plural }: RegistryKey, value: string): string {
  const { apiVersion, kind } = typeOf(value);
  if (typeof apiVersion === 'string' && typeof kind === 'string' && /^\w+$/.test(kind))
    return kindOf({ apiVersion, kind });
  return OFTEN_ENCRYPTED.get(folder) ?? (group === undefined ? plural : `${plural}.${group}`);
}

function typeOf(value: string): { readonly apiVersion?: unknown; readonly kind?: unknown } {
  if (value.startsWith('k8s\0')) {
    // A protobuf `runtime.Unknown` starts with these two strings, each after a tag and a length.
    const stringAt = (at: number): string => value.slice(at, at + value.charCodeAt(at - 1));
    const apiVersion = stringAt(8);
    return { apiVersion, kind: stringAt(10 + apiVersion.length) };
  }
  try {
    return { ...(JSON.parse(value) as object) };
  } catch {
    return {};
  }
}
