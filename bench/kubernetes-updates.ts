/** Baselines for rollouts: updates the same pods with a Deployment or an Argo Rollout, behind a Service and kube-proxy. */
import { setTimeout as sleep } from 'node:timers/promises';
import { fetch } from 'undici';
import { apiServerConnectionPool, type KubernetesAccess } from '../activities/cloud/kubernetes/client.ts';
import { findFreeLocalPort } from '../connections/free-port.ts';
import { PRE_STOP_SECONDS } from '../domain/applications/deployment.ts';
import { HEALTH_PATH } from '../sandbox/hollow-zone/applications.ts';
import { startHttpLoadGenerator } from '../sandbox/load/load.ts';
import { nodeOf } from '../test/agents/discovery-fixture.ts';
import type { HollowZone } from '../sandbox/hollow-zone/zone.ts';

const PORT = 8080;
const POLL_MS = 20;
/** Time for the request rate limiters of the controller manager and the scheduler to refill. */
const REFILL_MS = 2_000;
const ARGO = 'argoproj.io';

interface Workload {
  readonly metadata: { readonly generation: number };
  readonly status?: {
    readonly observedGeneration?: number | string;
    readonly replicas?: number;
    readonly updatedReplicas?: number;
    readonly availableReplicas?: number;
    readonly phase?: string;
  };
}

interface Kind {
  readonly kind: string;
  readonly apiVersion: string;
  /** The kind-specific fields of the spec, given the name of the Service. */
  readonly strategy: (service: string) => object;
  /** Whether the update is complete. The caller checks `observedGeneration`. */
  readonly isDone: (status: NonNullable<Workload['status']>, replicas: number) => boolean;
}

export const DEPLOYMENT: Kind = {
  kind: 'Deployment',
  apiVersion: 'apps/v1',
  // The defaults of a zonewright service. A Deployment's own are 25% for both.
  strategy: () => ({ strategy: { rollingUpdate: { maxSurge: '100%', maxUnavailable: 0 } } }),
  isDone: ({ updatedReplicas, replicas, availableReplicas }, all) =>
    [updatedReplicas, replicas, availableReplicas].every((one) => one === all),
};

/** With the strategy that Kubernetes gives it. */
export const DEFAULT_DEPLOYMENT: Kind = { ...DEPLOYMENT, strategy: () => ({}) };

export const ROLLOUT: Kind = {
  kind: 'Rollout',
  apiVersion: `${ARGO}/v1alpha1`,
  strategy: (activeService) => ({ strategy: { blueGreen: { activeService } } }),
  isDone: ({ phase }) => phase === 'Healthy',
};

export interface Update {
  readonly seconds: number;
  /** Until the old pods are gone. */
  readonly goneSeconds: number;
  readonly sent: number;
  readonly failed: number;
}

export class KubernetesUpdates {
  readonly #access: KubernetesAccess;

  private constructor(access: KubernetesAccess) {
    this.#access = access;
  }

  /** Starts kube-proxy, and the Argo Rollouts controller if `kinds` includes a Rollout. */
  static async start(zone: HollowZone, kinds: readonly Kind[]): Promise<KubernetesUpdates> {
    const updates = new KubernetesUpdates(zone.access.kubernetes);
    const kubeconfig = `--kubeconfig=${zone.kubeconfig}`;
    await zone.run('kube-proxy', [
      kubeconfig,
      `--hostname-override=${nodeOf('a')}`,
      '--proxy-mode=nftables',
      '--conntrack-max-per-core=0',
      `--metrics-bind-address=127.0.0.1:${await findFreeLocalPort()}`,
      `--healthz-bind-address=127.0.0.1:${await findFreeLocalPort()}`,
    ]);
    if (!kinds.includes(ROLLOUT)) return updates;
    for (const [plural, kind] of Object.entries(ARGO_KINDS)) await updates.#define(plural, kind);
    await zone.run('argo-rollouts', [
      kubeconfig,
      '--leader-elect=false',
      '--loglevel=error',
      `--healthzPort=${await findFreeLocalPort()}`,
      `--metricsport=${await findFreeLocalPort()}`,
    ]);
    return updates;
  }

  /** Creates the Service and the workload, and waits until the Service responds. */
  async begin(kind: Kind, replicas: number): Promise<void> {
    const name = nameOf(kind, replicas);
    const selector = { app: name };
    await this.#request('POST', '/api/v1/namespaces/default/services', {
      metadata: { name },
      spec: { selector, ports: [{ port: 80, targetPort: PORT }] },
    });
    await this.#request('POST', pathOf(kind), {
      apiVersion: kind.apiVersion,
      kind: kind.kind,
      metadata: { name },
      spec: { replicas, selector: { matchLabels: selector }, ...template(name, 0), ...kind.strategy(name) },
    });
    await this.untilDone(kind, replicas);
    const url = await this.url(kind, replicas);
    while (!(await fetch(url, { signal: AbortSignal.timeout(1_000) }).catch(() => undefined))?.ok)
      await sleep(POLL_MS);
  }

  /** Updates all pods under load. The time ends when the controller reports completion; requests count until the old pods are gone. */
  async update(kind: Kind, replicas: number, version: number, rate: number): Promise<Update> {
    const load = startHttpLoadGenerator({ url: await this.url(kind, replicas), rate, keepAlive: true });
    const began = performance.now();
    await this.setVersion(kind, replicas, version);
    await this.untilDone(kind, replicas);
    const seconds = (performance.now() - began) / 1_000;
    while ((await this.#read(kind, replicas)).status?.replicas !== replicas) await sleep(POLL_MS * 10);
    await this.untilPodsAreGone();
    const goneSeconds = (performance.now() - began) / 1_000;
    const { sent, failed } = await load.stop();
    return { seconds, goneSeconds, sent, failed };
  }

  /** Waits until the previous rollout no longer affects the next: its old pods are gone and the rate limiters are full. */
  async settle(): Promise<void> {
    await this.untilPodsAreGone();
    await sleep(REFILL_MS);
  }

  async untilPodsAreGone(): Promise<void> {
    for (;;) {
      const { items } = (await this.#request('GET', '/api/v1/namespaces/default/pods')) as {
        items: { metadata: { deletionTimestamp?: string } }[];
      };
      if (items.every(({ metadata }) => metadata.deletionTimestamp === undefined)) return;
      await sleep(POLL_MS * 10);
    }
  }

  async setVersion(kind: Kind, replicas: number, version: number | string): Promise<void> {
    const name = nameOf(kind, replicas);
    await this.#request('PATCH', `${pathOf(kind)}/${name}`, { spec: template(name, version) });
  }

  async url(kind: Kind, replicas: number): Promise<string> {
    const name = nameOf(kind, replicas);
    const { spec } = (await this.#request('GET', `/api/v1/namespaces/default/services/${name}`)) as {
      spec: { clusterIP: string };
    };
    return `http://${spec.clusterIP}/`;
  }

  async #read(kind: Kind, replicas: number): Promise<Workload> {
    return (await this.#request('GET', `${pathOf(kind)}/${nameOf(kind, replicas)}`)) as Workload;
  }

  /** Waits for completion, by the same criteria as `kubectl rollout status`. */
  async untilDone(kind: Kind, replicas: number): Promise<void> {
    for (;;) {
      const { metadata, status } = await this.#read(kind, replicas);
      const isObserved = Number(status?.observedGeneration) === metadata.generation;
      if (status && isObserved && kind.isDone(status, replicas)) return;
      await sleep(POLL_MS);
    }
  }

  /** Creates a minimal CustomResourceDefinition that the Argo controller needs. */
  #define(plural: string, kind: string): Promise<unknown> {
    const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
    const version = { name: 'v1alpha1', served: true, storage: true, schema };
    return this.#request('POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
      metadata: { name: `${plural}.${ARGO}` },
      spec: {
        group: ARGO,
        names: { plural, kind },
        versions: [{ ...version, subresources: { status: {} } }],
        scope: kind.startsWith('Cluster') ? 'Cluster' : 'Namespaced',
      },
    });
  }

  async #request(method: string, path: string, body?: object): Promise<unknown> {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const answer = await fetch(new URL(path, this.#access.server), {
      method,
      dispatcher: apiServerConnectionPool(this.#access),
      headers: { 'content-type': type },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    if (!answer.ok) throw new Error(`Cannot ${method} ${path}: ${answer.status} ${await answer.text()}`);
    return answer.json();
  }
}

const ARGO_KINDS = {
  rollouts: 'Rollout',
  experiments: 'Experiment',
  analysisruns: 'AnalysisRun',
  analysistemplates: 'AnalysisTemplate',
  clusteranalysistemplates: 'ClusterAnalysisTemplate',
};

const nameOf = ({ kind }: Kind, replicas: number): string => `${kind.toLowerCase()}-${replicas}`;
const pathOf = ({ apiVersion, kind }: Kind): string =>
  `/apis/${apiVersion}/namespaces/default/${kind.toLowerCase()}s`;

/** The pods of a competent user: they have a readiness probe, and the `preStop` sleep that zonewright gives its own. */
export const template = (app: string, version: number | string): object => ({
  template: {
    metadata: { labels: { app } },
    spec: {
      containers: [
        {
          name: 'web',
          image: `web:${version}`,
          ports: [{ containerPort: PORT }],
          readinessProbe: { httpGet: { path: HEALTH_PATH, port: PORT }, periodSeconds: 1 },
          lifecycle: { preStop: { sleep: { seconds: PRE_STOP_SECONDS } } },
        },
      ],
    },
  },
});
