/** Joins the backends of Ingresses with the services' instances, so that a traffic split applies to both. */
import { blockOf, isDeploymentNumber, unregisteredPodNumber } from './deployment-pods.ts';
import type { IngressBackend } from './ingress-table.ts';
import { instanceWeights, isOldInstance } from './traffic.ts';
import type { ServiceRoute, ServiceRoutes } from './values.ts';

export interface IngressServer {
  readonly service: string;
  readonly number: number;
  readonly address: string;
  readonly weight: number;
}

/** In the names of servers, stands for the endpoints that belong to no service. It is not a valid service name. */
export const NO_SERVICE = '0';

/** All numbered instances of a service count as one version. */
export const versionBlockOf = (number: number): number => (isDeploymentNumber(number) ? blockOf(number) : 0);

/** Identifies the port of a Kubernetes Service in a traffic split. */
export const servicePortKey = ({ service, port }: Pick<IngressBackend, 'service' | 'port'>): string =>
  `${service}:${port}`;

const ipOf = (address: string): string => address.split(':')[0] ?? '';

/** Returns a function that lists the servers of a backend. It leaves out every instance that requires sign-in. */
export function ingressServerLister(services: ServiceRoutes): (backend: IngressBackend) => IngressServer[] {
  const withSignIn = [...services.values()].filter(({ signIn }) => signIn);
  const closed = new Set(
    withSignIn.flatMap(({ hosts, unready }) => Object.values({ ...hosts, ...unready })).map(ipOf),
  );
  return (backend) => {
    const names = [...new Set(backend.versions.map(({ service }) => service))];
    // The pods that kubectl or Helm has started are the old version of the service that takes them over.
    const [owner = NO_SERVICE] = names.length === 1 ? names : [];
    return [...new Set([...names, owner])].flatMap((service) => {
      const view = services.get(service);
      const addresses = new Map([
        ...(service === owner ? numberedEndpoints(backend.endpoints) : []),
        ...(view ? selectedInstances(backend, service, view) : []),
      ]);
      const weights = instanceWeights([...addresses.keys()], view?.traffic);
      return [...addresses]
        .filter(([, address]) => !closed.has(ipOf(address)))
        .map(([number, address]) => ({ service, number, address, weight: weights.get(number) ?? 0 }));
    });
  };
}

function numberedEndpoints(endpoints: readonly string[]): Map<number, string> {
  const numbered = new Map<number, string>();
  for (const address of endpoints) {
    let number = unregisteredPodNumber(ipOf(address));
    while (numbered.has(number)) number += 1;
    numbered.set(number, address);
  }
  return numbered;
}

function selectedInstances(
  backend: IngressBackend,
  service: string,
  { hosts, unready, traffic }: ServiceRoute,
): [number, string][] {
  const ports = new Map(
    backend.versions.filter((one) => one.service === service).map(({ block, port }) => [block, port]),
  );
  const changing = traffic?.targetPorts?.[servicePortKey(backend)];
  return Object.entries({ ...hosts, ...unready }).flatMap(([key, address]): [number, string][] => {
    const number = Number(key);
    const port = changing
      ? changing[isOldInstance(number, traffic) ? 'old' : 'next']
      : ports.get(versionBlockOf(number));
    return port === undefined ? [] : [[number, `${ipOf(address)}:${port}`]];
  });
}
