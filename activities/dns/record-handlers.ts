import {
  ChangeTagsForResourceCommand,
  CreateHealthCheckCommand,
  DeleteHealthCheckCommand,
  ListTagsForResourceCommand,
  paginateListHealthChecks,
  paginateListHostedZones,
  type Change,
  type HealthCheck,
  type ResourceRecordSet,
} from '@aws-sdk/client-route-53';
import pMap from 'p-map';
import { collectPages } from '../../connections/pagination.ts';
import { BOUNDED_CONCURRENCY } from '../../domain/pagination.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { ignoreNotFound, undefinedIfNotFound } from '../cloud/aws/errors.ts';
import {
  changeDnsRecords,
  dnsChangeWaitReason,
  dnsRecordKey,
  sortedRecordValues,
  toRecordSet,
} from '../cloud/aws/record-sets.ts';
import { listHostedZoneRecords } from '../../connections/state/record-sets.ts';
import {
  describeDifferences,
  isInSweepScope,
  missingComponentsField,
  toLeftoverResource,
  requireAwsResponseField,
  toAwsTagList,
  tagsOf,
} from '../cloud/aws/tags.ts';
import { readWithDriftCheckCache } from '../runtime/handler-context.ts';
import type { ResourceHandler } from '../runtime/handler-types.ts';

type Plan = PlanOf<'dns-records'>;
type Ref = RefOf<'dns-records'>;

/**
 * Handler for DNS records. Records cannot be tagged, so they are identified by hosted zone, name and type,
 * and count as ours if their values match the plan.
 */
export function dnsRecordsHandler({
  route53,
}: Pick<WorkerAwsClients, 'route53'>): ResourceHandler<Plan, Ref> {
  const change = async (
    plan: Plan,
    Action: 'CREATE' | 'UPSERT',
    signal: AbortSignal,
    obsolete: readonly ResourceRecordSet[] = [],
  ): Promise<Ref> => {
    const changes = [
      ...obsolete.map((set): Change => ({ Action: 'DELETE', ResourceRecordSet: set })),
      ...plan.records.map((record): Change => ({ Action, ResourceRecordSet: toRecordSet(record) })),
    ];
    const changeId = await changeDnsRecords(route53, plan.hostedZoneId, changes, signal);
    return { id: refId(plan), ...(changeId === undefined ? {} : { changeId }) };
  };
  return {
    async describe(plan, context) {
      const read = () =>
        undefinedIfNotFound(listHostedZoneRecords(route53, plan.hostedZoneId, context.signal));
      const sets = (await readWithDriftCheckCache(context, plan.hostedZoneId, read)) ?? [];
      const existing = planned(plan, sets);
      if (existing.length === 0) return [];
      const mismatch = existing.flatMap(({ set, wanted }) =>
        describeDifferences({
          [dnsRecordKey(set.Name, set.Type)]: [sortedRecordValues(set), sortedRecordValues(wanted)],
        }),
      );
      const keys = new Set(sets.map(setKey));
      const lacks = plan.records
        .filter((record) => !keys.has(setKey(toRecordSet(record))))
        .map(({ name }) => name);
      return [
        {
          ref: { id: refId(plan) },
          owned: mismatch.length === 0,
          attempt: 0,
          mismatch,
          ...missingComponentsField(lacks),
        },
      ];
    },

    /** CREATE fails on an existing record, whereas UPSERT would overwrite a record that is not ours. */
    create: (plan, { signal }) => change(plan, 'CREATE', signal),

    /** If the records already existed, rewrites them with the same values to get a change id to wait for. */
    complete: async (ref, plan, { signal }) =>
      ref.changeId === undefined ? change(plan, 'UPSERT', signal) : ref,

    /** Updates the records and deletes obsolete ones in a single change batch, so every name keeps resolving. */
    async amend(_ref, plan, former, { signal }) {
      const wanted = plan.records.map(toRecordSet);
      const obsolete = new Set(former.flatMap(({ records }) => records.map(toRecordSet).map(setKey)));
      for (const set of wanted) obsolete.delete(setKey(set));
      const sets = await listHostedZoneRecords(route53, plan.hostedZoneId, signal);
      return change(
        plan,
        'UPSERT',
        signal,
        sets.filter((set) => obsolete.has(setKey(set))),
      );
    },

    async remove(ref, plan, { signal }) {
      const [zoneId = '', names = ''] = ref.id.split('/');
      const sets = (await undefinedIfNotFound(listHostedZoneRecords(route53, zoneId, signal))) ?? [];
      const mine = plan
        ? planned(plan, sets)
            .filter(({ set, wanted }) => sortedRecordValues(set).join() === sortedRecordValues(wanted).join())
            .map(({ set }) => set)
        : sets.filter(({ Name, Type }) => names.split(',').includes(dnsRecordKey(Name, Type)));
      const changes = mine.map((set): Change => ({ Action: 'DELETE', ResourceRecordSet: set }));
      await ignoreNotFound(changeDnsRecords(route53, zoneId, changes, signal));
    },

    /**
     * Lists the zone's delegation records that remain in a parent domain's hosted zone; all other records are deleted
     * with the zone's own hosted zone. A record's name identifies the zone, but not the operation that created it.
     */
    async leftovers(scope, { signal }) {
      if (!('environment' in scope && 'zone' in scope)) return [];
      const domain = scope.zone.endsWith(scope.environment)
        ? scope.zone
        : `${scope.zone}.${scope.environment}`;
      const pages = paginateListHostedZones({ client: route53 }, {}, { abortSignal: signal });
      const zones = await collectPages(pages, (page) => page.HostedZones);
      const parents = zones.filter(({ Name = '' }) => `${domain}.`.endsWith(`.${Name}`));
      const found = await Promise.all(
        parents.map(async ({ Id }) => {
          const zoneId = requireAwsResponseField(Id, 'Id').split('/').at(-1) ?? '';
          const sets = (await undefinedIfNotFound(listHostedZoneRecords(route53, zoneId, signal))) ?? [];
          const below = sets.filter(({ Name = '' }) => `.${Name}`.endsWith(`.${domain}.`));
          return below.map(({ Name, Type }) => `${zoneId}/${dnsRecordKey(Name, Type)}`);
        }),
      );
      return found.flat().map((id) => ({ id, ref: { id } }));
    },

    pending: ({ changeId }, _plan, { signal }) => dnsChangeWaitReason(route53, changeId, signal),
  };
}

/** Identifies a record set by name, type and set identifier, because weighted record sets share a name and type. */
const setKey = ({ Name, Type, SetIdentifier = '' }: ResourceRecordSet): string =>
  `${dnsRecordKey(Name, Type)} ${SetIdentifier}`;

const refId = (plan: Plan): string =>
  `${plan.hostedZoneId}/${plan.records.map(({ name, type }) => dnsRecordKey(name, type)).join(',')}`;

/** Pairs each existing record set with its counterpart in the plan. */
function planned(plan: Plan, sets: readonly ResourceRecordSet[]) {
  const wanted = new Map(plan.records.map(toRecordSet).map((set) => [setKey(set), set]));
  return sets.flatMap((set) => {
    const record = wanted.get(setKey(set));
    return record ? [{ set, wanted: record }] : [];
  });
}

type EnvironmentNamesPlan = PlanOf<'environment-names'>;
type EnvironmentNamesRef = RefOf<'environment-names'>;

/**
 * Handler that points the environment's DNS records at a zone. The current records show whether the step is done.
 * Route 53 applies a batch atomically and only deletes exact matches, so a concurrent change is never overwritten.
 */
export function environmentDnsRecordsHandler({
  route53,
}: Pick<WorkerAwsClients, 'route53'>): ResourceHandler<EnvironmentNamesPlan, EnvironmentNamesRef> {
  const currentRecords = async (
    { hostedZoneId, records, before }: EnvironmentNamesPlan,
    signal: AbortSignal,
  ) => {
    const keys = [...records, ...before].map(({ name, type }) => dnsRecordKey(name, type));
    const sets = (await undefinedIfNotFound(listHostedZoneRecords(route53, hostedZoneId, signal))) ?? [];
    return textOf(sets.filter(({ Name, Type }) => keys.includes(dnsRecordKey(Name, Type))));
  };
  const replace = async (
    plan: EnvironmentNamesPlan,
    old: EnvironmentNamesPlan['records'],
    by: EnvironmentNamesPlan['records'],
    signal: AbortSignal,
  ): Promise<EnvironmentNamesRef> => {
    const changes = [...changesOf('DELETE', old), ...changesOf('CREATE', by)];
    const changeId = await changeDnsRecords(route53, plan.hostedZoneId, changes, signal);
    return { id: plan.hostedZoneId, ...(changeId === undefined ? {} : { changeId }) };
  };
  return {
    async describe(plan, { signal }) {
      const existing = await currentRecords(plan, signal);
      if (existing === textOf(plan.before.map(toRecordSet))) return [];
      const isMoved = existing === textOf(plan.records.map(toRecordSet));
      const mismatch = isMoved
        ? []
        : [`the records were changed outside this operation: found ${existing || 'none'}`];
      return [{ ref: { id: plan.hostedZoneId }, owned: isMoved, attempt: 0, mismatch }];
    },

    create: (plan, { signal }) => replace(plan, plan.before, plan.records, signal),

    /** If an earlier attempt changed the records, rewrites them to get a change id to wait for. */
    complete: async (ref, plan, { signal }) =>
      ref.changeId === undefined ? replace(plan, plan.records, plan.records, signal) : ref,

    async remove(_ref, plan, { signal }) {
      if (
        plan === undefined ||
        (await currentRecords(plan, signal)) !== textOf(plan.records.map(toRecordSet))
      )
        return;
      await replace(plan, plan.records, plan.before, signal);
    },

    leftovers: 'with its parent',

    pending: ({ changeId }, _plan, { signal }) => dnsChangeWaitReason(route53, changeId, signal),
  };
}

const changesOf = (Action: 'DELETE' | 'CREATE', records: EnvironmentNamesPlan['records']): Change[] =>
  records.map((record) => ({ Action, ResourceRecordSet: toRecordSet(record) }));

/** Formats record sets as canonical text, for comparison. */
const textOf = (sets: readonly ResourceRecordSet[]): string =>
  sets
    .map((set) =>
      [
        dnsRecordKey(set.Name, set.Type),
        set.TTL,
        ...sortedRecordValues(set),
        set.SetIdentifier,
        set.Weight,
        set.HealthCheckId,
      ]
        .filter((part) => part !== undefined)
        .join(' '),
    )
    .toSorted()
    .join(', ');

type HealthCheckPlan = PlanOf<'health-check'>;

/** Route 53 health check settings: the shortest interval offered, and unhealthy after three failed checks. */
const CHECK_SETTINGS = { RequestInterval: 10, FailureThreshold: 3 } as const;

/** Handler for Route 53 health checks. The step's token is the caller reference, which makes creation idempotent. */
export function healthCheckHandler({
  route53,
}: Pick<WorkerAwsClients, 'route53'>): ResourceHandler<HealthCheckPlan, RefOf<'health-check'>> {
  const all = (signal: AbortSignal) =>
    collectPages(
      paginateListHealthChecks({ client: route53 }, {}, { abortSignal: signal }),
      (page) => page.HealthChecks,
    );
  const ResourceType = 'healthcheck';
  return {
    async describe({ domain, port }, { token, signal }) {
      return (await all(signal))
        .filter(({ CallerReference }) => CallerReference === token)
        .map(({ Id, HealthCheckConfig: config }) => ({
          ref: { id: requireAwsResponseField(Id, 'Id') },
          owned: true,
          attempt: 0,
          mismatch: describeDifferences({
            domain: [config?.FullyQualifiedDomainName, domain],
            port: [config?.Port, port],
          }),
        }));
    },

    async create({ domain, port }, { token, signal }) {
      const HealthCheckConfig = {
        ...CHECK_SETTINGS,
        Type: 'TCP',
        FullyQualifiedDomainName: domain,
        Port: port,
      } as const;
      const command = new CreateHealthCheckCommand({ CallerReference: token, HealthCheckConfig });
      const { HealthCheck: created } = await route53.send(command, { abortSignal: signal });
      return { id: requireAwsResponseField(created?.Id, 'Id') };
    },

    async complete(ref, _plan, { tags, signal }) {
      const command = new ChangeTagsForResourceCommand({
        ResourceType,
        ResourceId: ref.id,
        AddTags: toAwsTagList(tags),
      });
      await route53.send(command, { abortSignal: signal });
      return ref;
    },

    remove: ({ id }, _plan, { signal }) =>
      ignoreNotFound(
        route53.send(new DeleteHealthCheckCommand({ HealthCheckId: id }), { abortSignal: signal }),
      ),

    async leftovers(scope, { signal }) {
      const tagged = async ({ Id }: HealthCheck) => {
        const id = requireAwsResponseField(Id, 'Id');
        const command = new ListTagsForResourceCommand({ ResourceType, ResourceId: id });
        const { ResourceTagSet } = await route53.send(command, { abortSignal: signal });
        return { id, tags: tagsOf(ResourceTagSet?.Tags) };
      };
      return (await pMap(await all(signal), tagged, BOUNDED_CONCURRENCY))
        .filter(({ tags }) => isInSweepScope(scope, tags))
        .map(({ id, tags }) => toLeftoverResource({ id }, tags));
    },
  };
}
