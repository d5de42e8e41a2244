/** The queries with which a client renders a Helm chart. They decide what the user may learn of the cluster. */
import { workflowInfo } from '@temporalio/workflow';
import { z } from 'zod';
import type { ReleaseRequest } from '../../../domain/applications/release.ts';
import type { BundleUse } from '../../../domain/approvals/confined-release.ts';
import { comparisonRefusal } from '../../../domain/approvals/decisions.ts';
import { mayReadSecrets } from '../../../domain/approvals/permissions.ts';
import { serviceName } from '../../../domain/discovery/values.ts';
import { parse } from '../../../domain/input/parse.ts';
import { DNS_LABEL, DNS_NAME } from '../../../domain/kubernetes-names.ts';
import {
  scheduleMutation,
  scheduleReadOnlyActivity,
  type ReadActivityResult,
} from '../../runtime/activities.ts';
import { identifyStarter, readApprovalPolicy } from '../../runtime/proofs.ts';
import { createDeclinedFailure } from '../../runtime/questions.ts';

const applicationInput = z.strictObject({
  zone: z.string().min(1),
  application: serviceName,
  namespace: z.string().regex(DNS_LABEL),
  proof: z.unknown().optional(),
});

const questionInput = applicationInput.extend({
  release: z.string().regex(DNS_NAME),
  publicKey: z.string(),
  // The parts of a URL.
  lookup: z
    .strictObject({
      apiVersion: z.string().regex(/^([\da-z][\da-z.-]*\/)?\w+$/),
      kind: z.string(),
      namespace: z.string().regex(/^[\da-z-]*$/),
      name: z.string().regex(/^$|[^.]/),
    })
    .optional(),
});

const timeouts = (summary: string) => ({
  startToCloseTimeout: 30_000,
  scheduleToCloseTimeout: 45_000,
  summary,
});

/** Describes the cluster, or looks up an object. Only the client can decrypt the answer. */
export async function lookUpForChart(raw: unknown): Promise<ReadActivityResult<'application.lookUp'>> {
  const { zone, proof: _proof, ...question } = parse(questionInput, raw, 'the input of LookUpForChart');
  const { isRestricted, committed } = await authorize({ zone, ...question }, raw as object);
  const { namespaces = [], sharedNamespaces = [] } = committed ?? {};
  const { namespace, release } = question;
  const hasNamespaceToItself = namespaces.includes(namespace) && !sharedNamespaces.includes(namespace);
  return scheduleReadOnlyActivity['application.lookUp'](
    { ...question, ...(isRestricted && { restriction: { hasNamespaceToItself } }) },
    timeouts(`reading the cluster for the chart of ${release}`),
    zone,
  );
}

/** Fills in the placeholders of an uploaded bundle. Returns the digest of the complete bundle. */
export async function completeChartBundle(raw: unknown): Promise<string> {
  const schema = applicationInput.extend({ draft: z.string() });
  const input = parse(schema, raw, 'the input of CompleteChartBundle');
  const { zone, application, draft } = input;
  const { committed } = await authorize(input, raw as object);
  if (committed === undefined)
    throw createDeclinedFailure(
      `Cannot keep the Secrets of "${application}": it has no release yet. An administrator must apply the chart first`,
    );
  return scheduleMutation['manifests.complete'](
    { zone, draft, committed: committed.bundle },
    { lease: { none: workflowInfo().workflowId } },
    timeouts(`keeping the Secrets of ${application}`),
  );
}

interface Authorization {
  readonly isRestricted: boolean;
  /** The application's last release. Read only for a restricted user. */
  readonly committed?: BundleUse['replaces'];
}

async function authorize(
  { zone, application, namespace }: z.output<typeof applicationInput>,
  raw: object,
): Promise<Authorization> {
  const policy = await readApprovalPolicy();
  const actor = policy && (await identifyStarter(policy, raw));
  if (policy === null || actor === null || mayReadSecrets(policy, actor, zone))
    return { isRestricted: false };
  const nothing = { deployments: [], removed: [], formerObjects: [] };
  const request = { application, bundle: '', scope: 'application', ...nothing } as unknown as ReleaseRequest;
  const { services, bundles } = await scheduleReadOnlyActivity['release.inspect'](
    { zone, request },
    timeouts('checking the application against the approval policy'),
  );
  const committed = bundles[0]?.replaces;
  const beyondService = committed?.namespaces.includes(namespace)
    ? undefined
    : `is in namespace "${namespace}", where "${application}" has no service`;
  const refusal = comparisonRefusal(policy, zone, { services, beyondService }, actor);
  if (refusal !== undefined) throw createDeclinedFailure(`Cannot plan "${application}": ${refusal}`);
  return { isRestricted: true, committed };
}
