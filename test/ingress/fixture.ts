/** A zone without machines whose router serves Ingresses, and the objects and requests of its tests. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { request as httpRequest } from 'node:http';
import { request as httpsRequest, type RequestOptions } from 'node:https';
import { text } from 'node:stream/consumers';
import { POD_RANGES } from '../../bench/own-network.ts';
import { createKubernetesObjectClient } from '../../activities/cloud/kubernetes/objects-api.ts';
import { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { eventually } from '../waiting.ts';
import type { CoreV1Event, V1Ingress } from '@kubernetes/client-node';
import type { KubernetesObject } from '../../domain/zone/kubernetes/initial-resources.ts';

export const ZONE_TOOLS = [
  'etcd',
  'haproxy',
  'kube-apiserver',
  'kube-controller-manager',
  'kube-scheduler',
] as const;

export const SETTINGS = {
  classes: ['nginx'],
  sharedHosts: ['shared.example.com'],
  domains: ['zone03.example.com'],
  hostname: 'border.zone03.example.com',
};

export const makeZone = () => HollowZone.make({ podRanges: POD_RANGES, ingress: SETTINGS });

export const backend = (name: string, port: number | string = 80) => ({
  service: { name, port: typeof port === 'number' ? { number: port } : { name: port } },
});

type Rule = readonly [
  host: string | undefined,
  path: string,
  pathType: string,
  service: string,
  port?: number | string,
];

export const ingress = (
  name: string,
  rules: readonly Rule[],
  { annotations, ...spec }: Record<string, unknown> = {},
) => ({
  apiVersion: 'networking.k8s.io/v1',
  kind: 'Ingress',
  metadata: { name, annotations },
  spec: {
    ...spec,
    rules: rules.map(([host, path, pathType, ...to]) => ({
      host,
      http: { paths: [{ path, pathType, backend: backend(...to) }] },
    })),
  },
});

/** A Service without a selector, whose endpoint is the address of the network namespace. */
export const outsideService = (name: string, port: number) => [
  { apiVersion: 'v1', kind: 'Service', metadata: { name }, spec: { ports: [{ port: 80 }] } },
  {
    apiVersion: 'discovery.k8s.io/v1',
    kind: 'EndpointSlice',
    metadata: { name, labels: { 'kubernetes.io/service-name': name } },
    addressType: 'IPv4',
    ports: [{ port }],
    endpoints: [{ addresses: ['10.90.0.1'], conditions: { ready: true, serving: true } }],
  },
];

type SendOptions = Omit<RequestOptions, 'headers'> & {
  readonly headers?: Record<string, string>;
  readonly body?: string;
};

export class Cluster {
  readonly zone;
  readonly api;

  constructor(zone: HollowZone) {
    this.zone = zone;
    this.api = createKubernetesObjectClient(zone.access.kubernetes, new AbortController().signal, {
      manager: 'test',
    });
  }

  async apply(namespace: string, ...objects: KubernetesObject[]) {
    for (const one of [{ apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } }, ...objects])
      await this.api.apply(one, namespace);
  }

  remove(namespace: string, { apiVersion, kind, metadata: { name } }: KubernetesObject) {
    return this.api.remove({ apiVersion, kind, name, namespace });
  }

  async addressesOf(namespace: string, name: string) {
    const found = await this.api.read({
      apiVersion: 'networking.k8s.io/v1',
      kind: 'Ingress',
      namespace,
      name,
    });
    return (found as V1Ingress).status?.loadBalancer?.ingress ?? [];
  }

  untilEvent(namespace: string, message: RegExp) {
    return eventually(async () => {
      const events = (await this.api.list({
        apiVersion: 'v1',
        kind: 'Event',
        namespace,
      })) as unknown as CoreV1Event[];
      assert.match(
        events
          .filter((one) => one.involvedObject.kind === 'Ingress')
          .map((one) => one.message)
          .join('\n'),
        message,
      );
    }, 20);
  }

  /** Sends the host and path as they are written. With `ca`, it uses HTTPS. */
  async send(target: string, { ca, headers, body, ...options }: SendOptions = {}) {
    const [, host, path] = /^([^/]*)(.*)$/s.exec(target)!;
    const { httpPort, httpsPort } = this.zone.router;
    const common = {
      host: '127.0.0.1',
      path: path || '/',
      agent: false,
      headers: { ...(host && { host }), ...headers },
      ...options,
    };
    const call = ca
      ? httpsRequest({ port: httpsPort, servername: host, ca, ...common })
      : httpRequest({ port: httpPort, ...common });
    const [response] = await once(call.end(body), 'response');
    const content = await text(response);
    const seen = content.startsWith('{') ? JSON.parse(content) : undefined;
    return {
      response,
      content,
      seen,
      outcome: seen?.image.replace('web:mirror-', '') ?? response.statusCode,
    };
  }

  /** The name of the Service that answers, or else the status. */
  async outcome(target: string, options?: SendOptions) {
    return (await this.send(target, options)).outcome;
  }

  until(target: string, expected: unknown, options?: SendOptions) {
    return eventually(async () => assert.equal(await this.outcome(target, options), expected, target), 30);
  }
}

export const TRAEFIK_PORT = 18_080;

/** Starts Traefik on the zone's Ingresses, with the matching of prefixes that Kubernetes specifies. */
export async function startTraefik(zone: HollowZone) {
  const args = [
    `--entrypoints.web.address=127.0.0.1:${TRAEFIK_PORT}`,
    '--providers.kubernetesingress.strictprefixmatching=true',
    '--providers.providersthrottleduration=100ms',
    '--global.checknewversion=false',
  ];
  return spawn(await obtainToolByName('traefik'), args, {
    env: { KUBECONFIG: zone.kubeconfig },
    stdio: 'ignore',
  });
}
