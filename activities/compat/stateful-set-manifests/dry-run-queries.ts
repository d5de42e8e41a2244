/** Has the API server validate a service's manifests, before anything changes. */
import { Context } from '@temporalio/activity';
import { ZonewrightError } from '../../../domain/errors.ts';
import { reasonOf } from '../../../domain/failures/failure.ts';
import { SERVICES_NAMESPACE } from '../../../domain/services/kubernetes/objects.ts';
import {
  findObject,
  unshareableClaimProblem,
  type PodTemplate,
  type ServiceDeployment,
} from '../../../domain/services/spec/deployment.ts';
import type { KubernetesObject } from '../../../domain/zone/kubernetes/initial-resources.ts';
import { httpStatusOfKubernetesError } from '../../cloud/kubernetes/errors.ts';
import {
  createKubernetesObjectClient,
  UnknownKind,
  withoutContent,
  type KubernetesObjectClient,
} from '../../cloud/kubernetes/objects-api.ts';
import { asActivity } from '../../runtime/failures.ts';
import { readLiveObject } from './applied-objects.ts';
import { readBundle, type ManifestsAccess, type ObjectWithContent } from './bundles.ts';
import { namespaceRef } from './namespace.ts';
import { isJob, FIELD_MANAGER } from '../../../domain/applications/bundle.ts';
import type { PodCheck } from '../../../domain/compat/stateful-set-manifests.ts';

export type CheckedDeployment = Pick<ServiceDeployment, 'name' | 'namespace' | 'template'>;

const REFUSED = [400, 403, 413, 422];

export const manifestDryRunQueries = (access: ManifestsAccess) => {
  const connect = (): KubernetesObjectClient =>
    createKubernetesObjectClient(access.kubernetes, Context.current().cancellationSignal, {
      manager: FIELD_MANAGER,
      dryRun: true,
    });
  return {
    /** Validates pod templates for a plan, with the border's own permissions. */
    'manifests.checkPods': asActivity(
      'validate pod templates',
      ({ deployments }: { readonly deployments: readonly CheckedDeployment[] }): Promise<PodCheck[]> => {
        const api = connect();
        return Promise.all(
          deployments.map(async ({ name, namespace, template }) => ({
            // The dry run uses another namespace, whose admission policies may differ, so only validation errors count.
            refusal: await refusalOf(api.create(podOf(name, template), SERVICES_NAMESPACE)).then((text) =>
              /is invalid|cannot be handled/.test(text ?? '') ? text : undefined,
            ),
            exists:
              (await readLiveObject(api, { apiVersion: 'apps/v1', kind: 'Deployment', name, namespace })) !==
              undefined,
          })),
        );
      },
    ),

    /** Validates all objects, and what the pods need of the cluster. */
    'manifests.check': asActivity(
      'validate the manifests',
      async ({
        service,
        from,
      }: {
        readonly service: string;
        readonly from: ServiceDeployment;
      }): Promise<void> => {
        const [api, objects] = [connect(), await readBundle(access, service, from)];
        const problems = [await deploymentRefusal(api, from), ...(await missingNeeds(api, from))];
        for (const object of objects) {
          const refusal = await objectRefusal(api, object, from, objects);
          problems.push(refusal && `${object.kind} "${object.name}": ${refusal}`);
        }
        const found = problems.filter((one) => one !== undefined);
        if (found.length > 0)
          throw new ZonewrightError(
            'InvalidInput',
            `Cannot apply the manifests of "${service}": ${found.join('; ')}`,
          );
      },
    ),
  };
};

/** Leaves out the references to objects that may not have been applied yet. */
function podOf(name: string, { metadata: { labels, annotations }, spec }: PodTemplate): KubernetesObject {
  const unset = {
    serviceAccount: undefined,
    serviceAccountName: undefined,
    priorityClassName: undefined,
    runtimeClassName: undefined,
  };
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, labels, annotations },
    spec: { ...spec, ...unset },
  };
}

const refusalOf = (request: Promise<unknown>): Promise<string | undefined> =>
  request.then(
    () => undefined,
    (error: unknown) => {
      if (!REFUSED.includes(httpStatusOfKubernetesError(error) ?? 0)) throw error;
      return reasonOf(error);
    },
  );

/** Tries a Deployment, because the API server does not validate the whole pod template of a StatefulSet. */
async function deploymentRefusal(
  api: KubernetesObjectClient,
  { name, namespace, template }: ServiceDeployment,
): Promise<string | undefined> {
  const hasNamespace = (await readLiveObject(api, namespaceRef(namespace))) !== undefined;
  const spec = { selector: { matchLabels: template.metadata.labels }, template };
  const deployment = { apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name }, spec };
  const refusal = await refusalOf(api.create(deployment, hasNamespace ? namespace : SERVICES_NAMESPACE));
  if (refusal !== undefined || !hasNamespace) return refusal;
  const ofPod = await refusalOf(api.create(podOf(name, template), namespace));
  return ofPod?.includes('PodSecurity') ? ofPod : undefined;
}

async function missingNeeds(api: KubernetesObjectClient, from: ServiceDeployment): Promise<string[]> {
  const { serviceAccountName = 'default', volumes = [] } = from.template.spec;
  const needs = [
    ...(serviceAccountName === 'default' ? [] : [{ kind: 'ServiceAccount', name: serviceAccountName }]),
    ...volumes.flatMap(({ persistentVolumeClaim: claim }) =>
      claim ? { kind: 'PersistentVolumeClaim', name: claim.claimName } : [],
    ),
  ].map((one) => ({ ...one, apiVersion: 'v1', namespace: from.namespace }));
  const problems: string[] = [];
  for (const need of needs.filter((one) => !findObject(from, one))) {
    const live = await readLiveObject(api, need);
    const expected = live
      ? unshareableClaimProblem(live.spec)
      : `it in the manifests, or in namespace "${from.namespace}"`;
    if (expected !== undefined) problems.push(`${need.kind} "${need.name}": expected ${expected}`);
  }
  return problems;
}

async function objectRefusal(
  api: KubernetesObjectClient,
  object: ObjectWithContent,
  from: ServiceDeployment,
  all: readonly ObjectWithContent[],
): Promise<string | undefined> {
  const { apiVersion, kind, namespace, content } = object;
  const hasNamespace = (await readLiveObject(api, namespaceRef(namespace))) !== undefined;
  const isCreated =
    namespace === from.namespace || all.some((one) => one.kind === 'Namespace' && one.name === namespace);
  if (!hasNamespace && !isCreated) return `namespace "${namespace}" does not exist`;
  // The API server validates a create request before it checks whether the name is taken.
  const request = hasNamespace
    ? api[isJob(object) ? 'create' : 'apply'](content, namespace)
    : api.create({ ...content, metadata: { ...content.metadata, namespace: undefined } }, SERVICES_NAMESPACE);
  try {
    return await refusalOf(
      request.catch((error: unknown) => Promise.reject(kind === 'Secret' ? withoutContent(error) : error)),
    );
  } catch (error) {
    if (!(error instanceof UnknownKind)) throw error;
    const isDefined = all.some(
      (one) => one.kind === 'CustomResourceDefinition' && one.name.endsWith(`.${apiVersion.split('/')[0]}`),
    );
    return isDefined ? undefined : `the API server does not serve this kind in ${apiVersion}`;
  }
}
