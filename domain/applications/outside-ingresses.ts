/** Keeps the ports of an application's Services that Ingresses outside its manifests still use. */
import type { KubernetesObject } from '../zone/kubernetes/initial-resources.ts';
import { backendsOf, mapAt } from './references.ts';
import { idOf, portsOf, type Port } from './service-changes.ts';

export interface KeptPorts {
  /** All ports of the Service. */
  readonly ports: readonly Port[];
  /** A sentence for each port that stays. */
  readonly kept: readonly string[];
  /** Set if a port cannot stay. */
  readonly refusal?: string;
}

const isTcp = ({ protocol = 'TCP' }: Port): boolean => protocol === 'TCP';

/**
 * Returns `undefined` if the wanted Service has all the ports that the Ingresses use now.
 *
 * @param ingresses in the Service's namespace: those outside the manifests, and those in them
 */
export function keepUsedPorts(
  live: KubernetesObject,
  wanted: KubernetesObject,
  ingresses: Readonly<Record<'outside' | 'own', readonly KubernetesObject[]>>,
): KeptPorts | undefined {
  const usesOf = (some: readonly KubernetesObject[]): (readonly [string, string | number])[] =>
    some.flatMap((ingress) =>
      backendsOf(ingress)
        .filter(({ name }) => name === live.metadata.name)
        .map(({ port }) => [ingress.metadata.name, port] as const),
    );
  const uses = usesOf(ingresses.outside);
  const kept = [] as string[];
  let ports = portsOf(wanted);
  for (const [ingress, used] of mapAt(wanted, 'spec')['type'] === 'ExternalName' ? [] : uses) {
    const isUsed = (one: Port): boolean => isTcp(one) && [one.name, one.port].includes(used);
    const old = portsOf(live).find(isUsed);
    if (old === undefined || ports.some(isUsed)) continue;
    const renamed = ports.find((one) => idOf(one) === idOf(old));
    if (renamed && [...uses, ...usesOf(ingresses.own)].some(([, other]) => other === renamed.name)) {
      const refusal = `Ingress "${ingress}", which is not in the manifests, uses port ${old.port} by its name "${used}"; have that Ingress use the number first`;
      return { ports, kept, refusal };
    }
    ports = renamed
      ? ports.map((one) => (one === renamed ? { ...one, name: old.name } : one))
      : withPort(ports, old);
    kept.push(`keeps port ${used}, because Ingress "${ingress}" uses it`);
  }
  return kept.length === 0 ? undefined : { ports, kept };
}

/** A port that has only changed its number keeps leading to the same place as its successor. Several ports need names. */
function withPort(ports: readonly Port[], old: Port): Port[] {
  const successor = ports.find(({ name }) => name === old.name);
  const name = successor || old.name === undefined ? idOf(old) : old.name;
  const targetPort = successor ? (successor.targetPort ?? successor.port) : (old.targetPort ?? old.port);
  return [
    ...ports.map((one) => ({ ...one, name: one.name ?? idOf(one) })),
    { name, port: old.port, targetPort },
  ];
}
