/** Refuses what `kubectl apply` refuses, as far as that can be seen without an API server. */
import { printWarning } from '../../connections/warnings.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { printable } from '../../domain/text/printable.ts';
import { nearestWord } from '../../domain/text/spelling.ts';
import { isDeployment, labelOf, type ManifestObject, parseIn, refusal } from './read.ts';
import { mapAt } from '../../domain/applications/references.ts';
import { z } from 'zod';
import { podTemplateSchema } from '../../domain/services/spec/deployment.ts';
import { systemNamespaceProblem } from '../../domain/services/spec/namespace.ts';
import { isConfiguration } from '../../domain/applications/bundle.ts';
import { DNS_LABEL } from '../../domain/kubernetes-names.ts';
import { isRecord, valueAt } from '../../domain/unknown-values.ts';

const DEPLOYMENT_FIELDS = ['apiVersion', 'kind', 'metadata', 'spec', 'status'];
export const METADATA_FIELDS: readonly string[] = [
  'name',
  'namespace',
  'labels',
  'annotations',
  'finalizers',
  'ownerReferences',
  'generateName',
  // The API server sets these, so an exported object has them.
  'creationTimestamp',
  'deletionGracePeriodSeconds',
  'deletionTimestamp',
  'generation',
  'selfLink',
];
/** Such keys hold YAML anchors, and are not meant to have an effect. */
const EXTENSION_KEY = /^(x-|\.)/;
const QUOTED = 'text; put it in quotes';

/** @throws {InvalidInput} naming the file, the object and the field of each problem */
export function assertWellFormed(objects: readonly ManifestObject[]): void {
  const issues = objects.flatMap((one) =>
    [
      ...unknownFields(one, 'metadata.', one.object.metadata, METADATA_FIELDS),
      ...(isDeployment(one) ? deploymentIssues(one) : [...configMapIssues(one), ...base64Issues(one)]),
    ].map((issue) => ({ ...issue, path: `${labelOf(one)}: ${issue.path}` })),
  );
  if (issues.length > 0) throw new InvalidInput('the manifests', issues);
}

const countOrPercentage = z
  .union([z.int().min(0), z.string().regex(/^\d+%$/)], { error: 'a number, or a percentage such as "25%"' })
  .optional();

const deploymentSchema = z.object({
  spec: z.strictObject({
    replicas: z.int().min(0).optional(),
    selector: z.looseObject({ matchLabels: z.record(z.string(), z.string()).default({}) }),
    template: podTemplateSchema,
    strategy: z
      .strictObject({
        type: z.enum(['RollingUpdate', 'Recreate']).optional(),
        rollingUpdate: z
          .strictObject({ maxSurge: countOrPercentage, maxUnavailable: countOrPercentage })
          .optional(),
      })
      .default({}),
    minReadySeconds: z.int().min(0).default(0),
    paused: z.boolean().optional(),
    progressDeadlineSeconds: z.int().optional(),
    revisionHistoryLimit: z.int().optional(),
  }),
});

/** Returns the spec of a service's Deployment. @throws {InvalidInput} */
export function readDeployment(deployment: ManifestObject): z.output<typeof deploymentSchema>['spec'] {
  const problem = systemNamespaceProblem(deployment.namespace);
  if (problem !== undefined) throw refusal(deployment, 'metadata.namespace', deployment.namespace, problem);
  const { spec } = parseIn(deployment, deploymentSchema);
  for (const [key, value] of Object.entries(spec.selector.matchLabels))
    if (spec.template.metadata.labels[key] !== value)
      throw refusal(deployment, `spec.selector.matchLabels.${key}`, value, 'a label of the pod template');
  return spec;
}

function deploymentIssues(one: ManifestObject): InputIssue[] {
  const { object, namespace } = one;
  const issues = [
    ...unknownFields(one, '', object, DEPLOYMENT_FIELDS),
    ...unquotedValues(valueAt(object, 'spec.template'), 'spec.template'),
  ];
  if (DNS_LABEL.test(namespace)) return issues;
  const path = object.metadata.namespace === undefined ? '--namespace' : 'metadata.namespace';
  return [
    ...issues,
    { path, value: namespace, expected: 'at most 63 lower-case letters, digits and dashes' },
  ];
}

function unknownFields(
  one: ManifestObject,
  prefix: string,
  fields: object,
  known: readonly string[],
): InputIssue[] {
  return Object.keys(fields)
    .filter((key) => !known.includes(key))
    .flatMap((key) => {
      const nearest = nearestWord(key, known);
      const holdsAnchor = EXTENSION_KEY.test(key) || (nearest === undefined && one.anchorKeys?.has(key));
      if (isDeployment(one) && holdsAnchor) {
        printWarning(`warning: ${labelOf(one)}: ${printable(prefix + key)} is ignored; kubectl refuses it`);
        return [];
      }
      const hint = nearest === undefined ? 'check its indentation' : `did you mean "${nearest}"?`;
      // The value may be a misplaced part of a Secret.
      return { path: prefix + key, value: key, expected: `a field that Kubernetes knows here; ${hint}` };
    });
}

const TEXT_IN_CONTAINER = /\.(containers|initContainers)\[\d+\]\.(env\[\d+\]\.value|(args|command)\[\d+\])$/;

/** Finds the values of a pod template that YAML has read as numbers or booleans, although they must be text. */
function unquotedValues(value: unknown, path: string): InputIssue[] {
  if (Array.isArray(value)) return value.flatMap((item, at) => unquotedValues(item, `${path}[${at}]`));
  if (isRecord(value))
    return Object.entries(value).flatMap(([key, item]) => unquotedValues(item, `${path}.${key}`));
  const mustBeText = typeof value === 'bigint' || TEXT_IN_CONTAINER.test(path);
  return mustBeText ? textIssue(value, path) : [];
}

const configMapIssues = ({ object }: ManifestObject): InputIssue[] =>
  object.apiVersion === 'v1' && object.kind === 'ConfigMap'
    ? Object.entries(mapAt(object, 'data')).flatMap(([key, value]) => textIssue(value, `data.${key}`))
    : [];

function base64Issues({ object }: ManifestObject): InputIssue[] {
  const field = object.kind === 'Secret' ? 'data' : 'binaryData';
  return Object.entries(isConfiguration(object) ? mapAt(object, field) : {})
    .filter(
      ([, value]) =>
        typeof value !== 'string' || !z.base64().safeParse(value.replaceAll(/[\r\n]/g, '')).success,
    )
    .map(([key]) => ({ path: `${field}.${key}`, value: 'a value that is not shown', expected: 'Base64' }));
}

function textIssue(value: unknown, path: string): InputIssue[] {
  if (typeof value === 'bigint')
    return [{ path, value: String(value), source: String(value), expected: QUOTED }];
  return typeof value === 'string' || value === null ? [] : [{ path, value, expected: QUOTED }];
}
