/** What Kubernetes by itself and Argo Rollouts make of an update: the same pods behind a Service, as kube-proxy leads to them. */
import { setTimeout as sleep } from 'node:timers/promises';
import { fetch } from 'undici';
import { connectionsTo, type KubernetesAccess } from '../activities/cloud/kubernetes/client.ts';
import { freePort } from '../clients/access/free-port.ts';
import { startLoad } from '../sandbox/load/load.ts';
import { nodeOf } from '../test/agents/discovery-fixture.ts';
import type { HollowZone } from '../test/services/hollow-zone.ts';

const PORT = 8080;
const LOOK_MS = 20;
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
  /** What of its specification is its own, for pods behind a Service of this name. */
  readonly strategy: (service: string) => object;
  /** Beside that the controller has seen what was asked for. */
  readonly isDone: (status: NonNullable<Workload['status']>, replicas: number) => boolean;
}

export const DEPLOYMENT: Kind = {
  kind: 'Deployment',
  apiVersion: 'apps/v1',
  strategy: () => ({}),
  isDone: ({ updatedReplicas, replicas, availableReplicas }, all) =>
    [updatedReplicas, replicas, availableReplicas].every((one) => one === all),
};

export const ROLLOUT: Kind = {
  kind: 'Rollout',
  apiVersion: `${ARGO}/v1alpha1`,
  strategy: (activeService) => ({ strategy: { blueGreen: { activeService } } }),
  isDone: ({ phase }) => phase === 'Healthy',
};

export interface Update {
  readonly seconds: number;
  readonly sent: number;
  readonly failed: number;
}

export class KubernetesUpdates {
  readonly #access: KubernetesAccess;

  private constructor(access: KubernetesAccess) {
    this.#access = access;
  }

  /** Starts kube-proxy and, where it is compared, the controller of Argo Rollouts. */
  static async start(zone: HollowZone, kinds: readonly Kind[]): Promise<KubernetesUpdates> {
    const updates = new KubernetesUpdates(zone.access.kubernetes);
    const kubeconfig = `--kubeconfig=${zone.kubeconfig}`;
    await zone.run('kube-proxy', [
      kubeconfig,
      `--hostname-override=${nodeOf('a')}`,
      '--proxy-mode=nftables',
      '--conntrack-max-per-core=0',
      `--metrics-bind-address=127.0.0.1:${await freePort()}`,
      `--healthz-bind-address=127.0.0.1:${await freePort()}`,
    ]);
    if (!kinds.includes(ROLLOUT)) return updates;
    for (const [plural, kind] of Object.entries(ARGO_KINDS)) await updates.#define(plural, kind);
    await zone.run('argo-rollouts', [
      kubeconfig,
      '--leader-elect=false',
      '--loglevel=error',
      `--healthzPort=${await freePort()}`,
      `--metricsport=${await freePort()}`,
    ]);
    return updates;
  }

  /** Starts instances that are not there yet, and returns once they answer. */
  async begin(kind: Kind, replicas: number): Promise<void> {
    const name = nameOf(kind, replicas);
    const selector = { app: name };
    await this.#ask('POST', '/api/v1/namespaces/default/services', {
      metadata: { name },
      spec: { selector, ports: [{ port: 80, targetPort: PORT }] },
    });
    await this.#ask('POST', pathOf(kind), {
      apiVersion: kind.apiVersion,
      kind: kind.kind,
      metadata: { name },
      spec: { replicas, selector: { matchLabels: selector }, ...template(name, 0), ...kind.strategy(name) },
    });
    await this.#done(kind, replicas);
    const url = await this.#url(name);
    while (!(await fetch(url, { signal: AbortSignal.timeout(1_000) }).catch(() => undefined))?.ok)
      await sleep(LOOK_MS);
  }

  /** Brings all to another version under load, until its controller says that it is done; requests count until old ones are gone. */
  async update(kind: Kind, replicas: number, version: number, rate: number): Promise<Update> {
    const name = nameOf(kind, replicas);
    const load = startLoad({ url: await this.#url(name), rate, keepAlive: true });
    const began = performance.now();
    await this.#ask('PATCH', `${pathOf(kind)}/${name}`, { spec: template(name, version) });
    await this.#done(kind, replicas);
    const seconds = (performance.now() - began) / 1_000;
    while ((await this.#read(kind, replicas)).status?.replicas !== replicas) await sleep(LOOK_MS * 10);
    const { sent, failed } = await load.stop();
    return { seconds, sent, failed };
  }

  async #url(name: string): Promise<string> {
    const { spec } = (await this.#ask('GET', `/api/v1/namespaces/default/services/${name}`)) as {
      spec: { clusterIP: string };
    };
    return `http://${spec.clusterIP}/`;
  }

  async #read(kind: Kind, replicas: number): Promise<Workload> {
    return (await this.#ask('GET', `${pathOf(kind)}/${nameOf(kind, replicas)}`)) as Workload;
  }

  /** As `kubectl rollout status` and its like look at it. */
  async #done(kind: Kind, replicas: number): Promise<void> {
    for (;;) {
      const { metadata, status } = await this.#read(kind, replicas);
      const isSeen = Number(status?.observedGeneration) === metadata.generation;
      if (status && isSeen && kind.isDone(status, replicas)) return;
      await sleep(LOOK_MS);
    }
  }

  /** A kind of Argo's as far as its controller needs the API server to know it. */
  #define(plural: string, kind: string): Promise<unknown> {
    const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
    const version = { name: 'v1alpha1', served: true, storage: true, schema };
    return this.#ask('POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
      metadata: { name: `${plural}.${ARGO}` },
      spec: {
        group: ARGO,
        names: { plural, kind },
        versions: [{ ...version, subresources: { status: {} } }],
        scope: kind.startsWith('Cluster') ? 'Cluster' : 'Namespaced',
      },
    });
  }

  async #ask(method: string, path: string, body?: object): Promise<unknown> {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const answer = await fetch(new URL(path, this.#access.server), {
      method,
      dispatcher: connectionsTo(this.#access),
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

const template = (app: string, version: number) => ({
  template: {
    metadata: { labels: { app } },
    spec: { containers: [{ name: 'web', image: `web:${version}`, ports: [{ containerPort: PORT }] }] },
  },
});
