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
import { SOME_AT_ONCE } from '../../domain/batches.ts';
import { everything } from '../../domain/pages.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import type { Clients } from '../cloud/aws/clients.ts';
import { orAbsent, unlessGone } from '../cloud/aws/errors.ts';
import {
  changeIsPending,
  changeRecords,
  recordKey,
  recordSetOf,
  recordSetsOf,
  valuesOf,
} from '../cloud/aws/record-sets.ts';
import { differences, given, inScope, lacking, leftoverOf, tagList, tagsOf } from '../cloud/aws/tags.ts';
import { surveyed } from '../runtime/handler-context.ts';
import type { ResourceHandler } from '../runtime/handler-types.ts';

type Plan = PlanOf<'dns-records'>;
type Ref = RefOf<'dns-records'>;

/** Records bear no tags: the zone with name and type is their natural name, and their values say whose they are. */
export function dnsRecordsHandler({ route53 }: Pick<Clients, 'route53'>): ResourceHandler<Plan, Ref> {
  const change = async (
    plan: Plan,
    Action: 'CREATE' | 'UPSERT',
    signal: AbortSignal,
    going: readonly ResourceRecordSet[] = [],
  ): Promise<Ref> => {
    const changes = [
      ...going.map((set): Change => ({ Action: 'DELETE', ResourceRecordSet: set })),
      ...plan.records.map((record): Change => ({ Action, ResourceRecordSet: recordSetOf(record) })),
    ];
    const changeId = await changeRecords(route53, plan.hostedZoneId, changes, signal);
    return { id: refId(plan), ...(changeId === undefined ? {} : { changeId }) };
  };
  return {
    async describe(plan, context) {
      const read = () => orAbsent(recordSetsOf(route53, plan.hostedZoneId, context.signal));
      const sets = (await surveyed(context, plan.hostedZoneId, read)) ?? [];
      const there = planned(plan, sets);
      if (there.length === 0) return [];
      const mismatch = there.flatMap(({ set, wanted }) =>
        differences({ [recordKey(set.Name, set.Type)]: [valuesOf(set), valuesOf(wanted)] }),
      );
      const keys = new Set(sets.map(setKey));
      const lacks = plan.records
        .filter((record) => !keys.has(setKey(recordSetOf(record))))
        .map(({ name }) => name);
      return [
        { ref: { id: refId(plan) }, owned: mismatch.length === 0, attempt: 0, mismatch, ...lacking(lacks) },
      ];
    },

    /** CREATE refuses what exists; an UPSERT would write over somebody else's. */
    create: (plan, { signal }) => change(plan, 'CREATE', signal),

    /** Adopted ones are written again with the same values, to have a change to wait for. */
    complete: async (ref, plan, { signal }) =>
      ref.changeId === undefined ? change(plan, 'UPSERT', signal) : ref,

    /** As one batch: no name is without an answer in between. */
    async amend(_ref, plan, former, { signal }) {
      const wanted = plan.records.map(recordSetOf);
      const going = new Set(former.flatMap(({ records }) => records.map(recordSetOf).map(setKey)));
      for (const set of wanted) going.delete(setKey(set));
      const sets = await recordSetsOf(route53, plan.hostedZoneId, signal);
      return change(
        plan,
        'UPSERT',
        signal,
        sets.filter((set) => going.has(setKey(set))),
      );
    },

    async remove(ref, plan, { signal }) {
      const [zoneId = '', names = ''] = ref.id.split('/');
      const sets = (await orAbsent(recordSetsOf(route53, zoneId, signal))) ?? [];
      const mine = plan
        ? planned(plan, sets)
            .filter(({ set, wanted }) => valuesOf(set).join() === valuesOf(wanted).join())
            .map(({ set }) => set)
        : sets.filter(({ Name, Type }) => names.split(',').includes(recordKey(Name, Type)));
      const changes = mine.map((set): Change => ({ Action: 'DELETE', ResourceRecordSet: set }));
      await unlessGone(changeRecords(route53, zoneId, changes, signal));
    },

    /**
     * Those in a zone's own hosted zone go with it. What can stay behind is its delegation in the hosted zone of a
     * parent domain, which says which zone it belongs to; it does not say which operation made it.
     */
    async leftovers(scope, { signal }) {
      if (!('environment' in scope && 'zone' in scope)) return [];
      const domain = scope.zone.endsWith(scope.environment)
        ? scope.zone
        : `${scope.zone}.${scope.environment}`;
      const pages = paginateListHostedZones({ client: route53 }, {}, { abortSignal: signal });
      const zones = await everything(pages, (page) => page.HostedZones);
      const parents = zones.filter(({ Name = '' }) => `${domain}.`.endsWith(`.${Name}`));
      const found = await Promise.all(
        parents.map(async ({ Id }) => {
          const zoneId = given(Id, 'Id').split('/').at(-1) ?? '';
          const sets = (await orAbsent(recordSetsOf(route53, zoneId, signal))) ?? [];
          const below = sets.filter(({ Name = '' }) => `.${Name}`.endsWith(`.${domain}.`));
          return below.map(({ Name, Type }) => `${zoneId}/${recordKey(Name, Type)}`);
        }),
      );
      return found.flat().map((id) => ({ id, ref: { id } }));
    },

    pending: ({ changeId }, _plan, { signal }) => changeIsPending(route53, changeId, signal),
  };
}

/** Sets that share a name are told apart by their identifiers. */
const setKey = ({ Name, Type, SetIdentifier = '' }: ResourceRecordSet): string =>
  `${recordKey(Name, Type)} ${SetIdentifier}`;

const refId = (plan: Plan): string =>
  `${plan.hostedZoneId}/${plan.records.map(({ name, type }) => recordKey(name, type)).join(',')}`;

/** The planned record sets that exist, each beside what the plan says. */
function planned(plan: Plan, sets: readonly ResourceRecordSet[]) {
  const wanted = new Map(plan.records.map(recordSetOf).map((set) => [setKey(set), set]));
  return sets.flatMap((set) => {
    const record = wanted.get(setKey(set));
    return record ? [{ set, wanted: record }] : [];
  });
}

type PlanInEnvironmentNames = PlanOf<'environment-names'>;
type RefInEnvironmentNames = RefOf<'environment-names'>;

/**
 * Names have one place to lead to, so what stands there says whether it is done. Route 53 carries a batch out whole or
 * not at all, and deletes only what is exactly as it is told: who moved the names meanwhile is not written over.
 */
export function environmentNamesHandler({
  route53,
}: Pick<Clients, 'route53'>): ResourceHandler<PlanInEnvironmentNames, RefInEnvironmentNames> {
  const standing = async ({ hostedZoneId, records, before }: PlanInEnvironmentNames, signal: AbortSignal) => {
    const keys = [...records, ...before].map(({ name, type }) => recordKey(name, type));
    const sets = (await orAbsent(recordSetsOf(route53, hostedZoneId, signal))) ?? [];
    return textOf(sets.filter(({ Name, Type }) => keys.includes(recordKey(Name, Type))));
  };
  const replace = async (
    plan: PlanInEnvironmentNames,
    old: PlanInEnvironmentNames['records'],
    by: PlanInEnvironmentNames['records'],
    signal: AbortSignal,
  ): Promise<RefInEnvironmentNames> => {
    const changes = [...changesOf('DELETE', old), ...changesOf('CREATE', by)];
    const changeId = await changeRecords(route53, plan.hostedZoneId, changes, signal);
    return { id: plan.hostedZoneId, ...(changeId === undefined ? {} : { changeId }) };
  };
  return {
    async describe(plan, { signal }) {
      const there = await standing(plan, signal);
      if (there === textOf(plan.before.map(recordSetOf))) return [];
      const isMoved = there === textOf(plan.records.map(recordSetOf));
      const mismatch = isMoved ? [] : [`somebody else has moved them: ${there || 'nothing'} stands there`];
      return [{ ref: { id: plan.hostedZoneId }, owned: isMoved, attempt: 0, mismatch }];
    },

    create: (plan, { signal }) => replace(plan, plan.before, plan.records, signal),

    /** An attempt before this one may have moved them: they are written again, to have a change to wait for. */
    complete: async (ref, plan, { signal }) =>
      ref.changeId === undefined ? replace(plan, plan.records, plan.records, signal) : ref,

    async remove(_ref, plan, { signal }) {
      if (plan === undefined || (await standing(plan, signal)) !== textOf(plan.records.map(recordSetOf)))
        return;
      await replace(plan, plan.records, plan.before, signal);
    },

    leftovers: 'with its parent',

    pending: ({ changeId }, _plan, { signal }) => changeIsPending(route53, changeId, signal),
  };
}

const changesOf = (Action: 'DELETE' | 'CREATE', records: PlanInEnvironmentNames['records']): Change[] =>
  records.map((record) => ({ Action, ResourceRecordSet: recordSetOf(record) }));

/** Record sets in words that are the same for the same records. */
const textOf = (sets: readonly ResourceRecordSet[]): string =>
  sets
    .map((set) =>
      [
        recordKey(set.Name, set.Type),
        set.TTL,
        ...valuesOf(set),
        set.SetIdentifier,
        set.Weight,
        set.HealthCheckId,
      ]
        .filter((part) => part !== undefined)
        .join(' '),
    )
    .toSorted()
    .join(', ');

type PlanInHealthCheck = PlanOf<'health-check'>;

/** The shortest interval that there is; three looks that fail make an endpoint ill. */
const LOOKS = { RequestInterval: 10, FailureThreshold: 3 } as const;

/** Ours is the one whose caller reference is the step's token: asked for again with it, Route 53 answers the same. */
export function healthCheckHandler({
  route53,
}: Pick<Clients, 'route53'>): ResourceHandler<PlanInHealthCheck, RefOf<'health-check'>> {
  const all = (signal: AbortSignal) =>
    everything(
      paginateListHealthChecks({ client: route53 }, {}, { abortSignal: signal }),
      (page) => page.HealthChecks,
    );
  const ResourceType = 'healthcheck';
  return {
    async describe({ domain, port }, { token, signal }) {
      return (await all(signal))
        .filter(({ CallerReference }) => CallerReference === token)
        .map(({ Id, HealthCheckConfig: config }) => ({
          ref: { id: given(Id, 'Id') },
          owned: true,
          attempt: 0,
          mismatch: differences({
            domain: [config?.FullyQualifiedDomainName, domain],
            port: [config?.Port, port],
          }),
        }));
    },

    async create({ domain, port }, { token, signal }) {
      const HealthCheckConfig = {
        ...LOOKS,
        Type: 'TCP',
        FullyQualifiedDomainName: domain,
        Port: port,
      } as const;
      const command = new CreateHealthCheckCommand({ CallerReference: token, HealthCheckConfig });
      const { HealthCheck: made } = await route53.send(command, { abortSignal: signal });
      return { id: given(made?.Id, 'Id') };
    },

    async complete(ref, _plan, { tags, signal }) {
      const command = new ChangeTagsForResourceCommand({
        ResourceType,
        ResourceId: ref.id,
        AddTags: tagList(tags),
      });
      await route53.send(command, { abortSignal: signal });
      return ref;
    },

    remove: ({ id }, _plan, { signal }) =>
      unlessGone(route53.send(new DeleteHealthCheckCommand({ HealthCheckId: id }), { abortSignal: signal })),

    async leftovers(scope, { signal }) {
      const tagged = async ({ Id }: HealthCheck) => {
        const id = given(Id, 'Id');
        const command = new ListTagsForResourceCommand({ ResourceType, ResourceId: id });
        const { ResourceTagSet } = await route53.send(command, { abortSignal: signal });
        return { id, tags: tagsOf(ResourceTagSet?.Tags) };
      };
      return (await pMap(await all(signal), tagged, SOME_AT_ONCE))
        .filter(({ tags }) => inScope(scope, tags))
        .map(({ id, tags }) => leftoverOf({ id }, tags));
    },
  };
}
