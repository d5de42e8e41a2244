/** Like `HollowService`, for a service that is a Deployment with Kubernetes' defaults, in a namespace of its own. */
import type { WorkflowHandle } from '@temporalio/client';
import { HEALTH_PATH } from '../../sandbox/hollow-zone/applications.ts';
import type { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { published, TestApplication } from './applications.ts';
import type { ServiceHarness } from './harness.ts';
import { HollowService, type RollSettings } from './hollow-service.ts';

export class HollowDeployment extends HollowService {
  readonly app: TestApplication;
  /** Further fields of the container. */
  container: object = {};
  readonly #replicas: number;

  constructor(lab: ServiceHarness<HollowZone>, name: string, replicas = 2) {
    super(lab, name, replicas);
    this.app = new TestApplication(lab, name);
    this.#replicas = replicas;
  }

  override roll(
    tag: string,
    { with: more, options, onFailure = 'roll-back' }: RollSettings = {},
  ): Promise<WorkflowHandle> {
    const metadata = { name: this.name };
    const labels = { app: this.name };
    const container = {
      name: 'web',
      image: `web:${tag}`,
      ports: [{ containerPort: 8080 }],
      readinessProbe: { httpGet: { path: HEALTH_PATH, port: 8080 }, periodSeconds: 1 },
      ...this.container,
    };
    const template = { metadata: { labels }, spec: { containers: [container] } };
    const spec = { replicas: this.#replicas, selector: { matchLabels: labels }, template };
    const objects = [
      { apiVersion: 'apps/v1', kind: 'Deployment', metadata, spec },
      { apiVersion: 'v1', kind: 'Service', metadata, spec: { selector: labels, ports: [{ port: 8080 }] } },
    ];
    return this.app.start(objects, {
      more: published(this.name, more),
      options: { soakSeconds: undefined, ...options },
      onFailure,
    });
  }
}
