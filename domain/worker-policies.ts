/** IAM policies of the workers, made of what each kind of resource declares that it calls. */
import { partitionOf } from './partitions.ts';
import type { PolicyHost } from './policy-hosts.ts';
import { ALSO } from './policy-needs.ts';
import { MACHINERY, reachOf, type PolicyPlace, type Reach } from './policy-reach.ts';
import { kinds, PKI_KINDS, resources, type Kind, ZONE_KINDS } from './resources/index.ts';
import { storeKeys } from './store-keys.ts';
import { volumeKeys } from './volume-keys.ts';
import { CLOUD_ROLES, cloudStatements } from './zone/cloud-roles.ts';

export type { PolicyPlace } from './policy-reach.ts';

export interface PolicyStatement extends Reach {
  readonly Effect: 'Allow' | 'Deny';
  readonly Action: readonly string[];
}

export interface Policy {
  readonly Version: '2012-10-17';
  readonly Statement: readonly PolicyStatement[];
}

export function workerPolicy(host: PolicyHost, place: PolicyPlace): Policy {
  const actions = kinds
    .filter((kind) => hostOf(kind) === host)
    .flatMap((kind): readonly string[] => resources[kind].actions);
  const reaches = Map.groupBy(new Set([...actions, ...ALSO[host]]), (action) =>
    JSON.stringify(reachOf(action, host, place)),
  );
  const allowed = [...reaches].map(([reach, Action]): PolicyStatement => ({
    ...{ Effect: 'Allow', Action: Action.toSorted() },
    ...(JSON.parse(reach) as Reach),
  }));
  return {
    Version: '2012-10-17',
    Statement: [
      ...allowed,
      storeKeys(place),
      ...(host === 'zone' ? [...cloudStatements(CLOUD_ROLES, place), neverByMachines(place)] : []),
      ...(host === 'aws' ? [tagsAtCreation(place), volumeKeys(place)] : []),
    ],
  };
}

/** IAM's limit for a managed policy, in characters without white space. */
const MANAGED_POLICY_LIMIT = 6_144;

/** A host's policy as managed policies, by name: `aws`, and `aws-2` for the statements that do not fit into it. */
export function managedPolicies(host: PolicyHost, place: PolicyPlace): Record<string, Policy> {
  const { Version, Statement } = workerPolicy(host, place);
  const parts: PolicyStatement[][] = [];
  for (const statement of Statement) {
    const last = parts.at(-1);
    if (last && JSON.stringify({ Version, Statement: [...last, statement] }).length <= MANAGED_POLICY_LIMIT)
      last.push(statement);
    else parts.push([statement]);
  }
  return Object.fromEntries(
    parts.map((part, index) => [index === 0 ? host : `${host}-${index + 1}`, { Version, Statement: part }]),
  );
}

const hostOf = (kind: Kind): PolicyHost | undefined => {
  if ((PKI_KINDS as readonly Kind[]).includes(kind)) return 'pki';
  return (ZONE_KINDS as readonly Kind[]).includes(kind) ? undefined : 'aws';
};

/** Whatever role somebody gives to a machine: who signs, who may change a zone, and what it is made of. */
const neverByMachines = ({ region, bucket }: PolicyPlace): PolicyStatement => ({
  Effect: 'Deny',
  Action: ['s3:PutObject'],
  Resource: ['pki/*', 'fence.json', 'manifest.json'].map(
    (key) => `arn:${partitionOf(region)}:s3:::${bucket}/zones/*/${key}`,
  ),
});

const tagsAtCreation = (place: PolicyPlace): PolicyStatement => ({
  ...{ Effect: 'Allow', Action: ['ec2:CreateTags'], ...MACHINERY(place) },
  Condition: { Null: { 'ec2:CreateAction': 'false' } },
});
