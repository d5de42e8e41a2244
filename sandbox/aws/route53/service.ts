/**
 * Implements Route 53 in the proxy. The emulator is not used, because it gives every hosted zone the same name servers,
 * accepts duplicate caller references and records, and detects no conflicts.
 * https://docs.aws.amazon.com/Route53/latest/APIReference/Welcome.html
 */
import type { SandboxAddresses } from '../../network/model.ts';
import {
  AwsError,
  type AwsResponse,
  type AwsCall,
  type NextHandler,
  type AwsBehaviorMiddleware,
} from '../proxy/call.ts';
import {
  requireHealthCheck,
  createHealthCheck,
  deleteHealthCheck,
  listHealthChecks,
} from './health-checks.ts';
import { createDelegationSet, createHostedZone, deleteDelegationSet, deleteHostedZone } from './lifecycle.ts';
import { applyRecordChanges, isRecordAtOrAfterPageStart, parseChangeBatch } from './records.ts';
import {
  route53ChangeInfoXml,
  delegationSetXml,
  recordXml,
  route53Response,
  hostedZoneXml,
} from './render.ts';
import type { Route53Request } from './request.ts';
import { Route53Store } from './store.ts';
import { xmlItems, xmlChild, parseXml, xmlText } from '../proxy/xml.ts';

type Handler = (store: Route53Store, request: Route53Request) => AwsResponse;

/** Actions that change the data served by the name servers. */
const CHANGES = new Set(['CreateHostedZone', 'DeleteHostedZone', 'ChangeResourceRecordSets']);

export class Route53 implements AwsBehaviorMiddleware {
  readonly name = 'route53';
  readonly actions = ['route53:*'];
  readonly store: Route53Store;
  readonly #changeMs: number;
  readonly #hasVpc: (id: string) => Promise<boolean>;
  readonly #listeners: Array<() => void> = [];

  constructor(addresses: SandboxAddresses, changeMs: number, hasVpc: (id: string) => Promise<boolean>) {
    this.#hasVpc = hasVpc;
    this.store = new Route53Store(addresses);
    this.#changeMs = changeMs;
  }

  /** Registers a listener for changes to the data served by the name servers. */
  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  async apply(call: AwsCall, next: NextHandler): Promise<AwsResponse> {
    const handler = HANDLERS[call.action];
    if (handler === undefined) return next(call);
    const id = /\/(?:hostedzone|change|delegationset|healthcheck)\/([^/]+)/.exec(call.path)?.[1] ?? '';
    const fields = call.body.length > 0 ? parseXml(call.body.toString()).fields : {};
    const vpcId = xmlText(fields, 'VPC', 'VPCId');
    if (vpcId !== undefined && !(await this.#hasVpc(vpcId)))
      throw new AwsError('InvalidVPCId', `The VPC ID "${vpcId}" is invalid.`);
    const answer = handler(this.store, { call, id, fields, changeMs: this.#changeMs });
    if (CHANGES.has(call.action)) for (const listener of this.#listeners) listener();
    return answer;
  }
}

const HANDLERS: Readonly<Record<string, Handler>> = {
  CreateHostedZone: createHostedZone,
  DeleteHostedZone: deleteHostedZone,
  CreateReusableDelegationSet: createDelegationSet,
  DeleteReusableDelegationSet: deleteDelegationSet,
  CreateHealthCheck: createHealthCheck,
  DeleteHealthCheck: deleteHealthCheck,
  ListHealthChecks: listHealthChecks,
  GetHostedZone: (store, { call, id }) => {
    const zone = store.zone(id);
    const vpc =
      zone.vpc === undefined ? {} : { VPCs: { VPC: [{ VPCRegion: zone.vpc.region, VPCId: zone.vpc.id }] } };
    const servers = zone.vpc === undefined ? { DelegationSet: delegationSetXml(zone.delegationSet) } : {};
    return route53Response(call, { HostedZone: hostedZoneXml(zone), ...servers, ...vpc });
  },
  GetHostedZoneCount: (store, { call }) =>
    route53Response(call, { HostedZoneCount: String(store.zones.size) }),
  ListHostedZones: listHostedZones,
  ListHostedZonesByName: listHostedZones,
  UpdateHostedZoneComment: (store, { call, id, fields }) => {
    const zone = store.zone(id);
    zone.comment = xmlText(fields, 'Comment') ?? '';
    return route53Response(call, { HostedZone: hostedZoneXml(zone) });
  },
  ChangeResourceRecordSets: (store, { call, id, fields, changeMs }) => {
    const zone = store.zone(id);
    zone.records = applyRecordChanges(zone, parseChangeBatch(fields));
    zone.serial += 1;
    const change = store.submitChange(xmlText(xmlChild(fields, 'ChangeBatch'), 'Comment') ?? '');
    return route53Response(call, { ChangeInfo: route53ChangeInfoXml(change, changeMs) });
  },
  ListResourceRecordSets: listRecords,
  GetChange: (store, { call, id, changeMs }) =>
    route53Response(call, { ChangeInfo: route53ChangeInfoXml(store.change(id), changeMs) }),
  GetReusableDelegationSet: (store, { call, id }) =>
    route53Response(call, { DelegationSet: delegationSetXml(store.set(id)) }),
  ListReusableDelegationSets: (store, { call }) => {
    const sets = [...store.sets.values()].filter((set) => set.reusable);
    return route53Response(call, {
      DelegationSets: { DelegationSet: sets.map((set) => delegationSetXml(set)) },
      Marker: '',
      IsTruncated: 'false',
      MaxItems: '100',
    });
  },
  ChangeTagsForResource: (store, { call, id, fields }) => {
    const { tags: all } = taggedBy(store, call, id);
    for (const tag of xmlItems(xmlChild(fields, 'AddTags'), 'Tag'))
      all[xmlText(tag, 'Key') ?? ''] = xmlText(tag, 'Value') ?? '';
    const removed = xmlChild(fields, 'RemoveTagKeys')['Key'];
    for (const key of Array.isArray(removed) ? removed : [removed]) delete all[String(key)];
    return route53Response(call, {});
  },
  ListTagsForResource: (store, { call, id }) => {
    const tags = Object.entries(taggedBy(store, call, id).tags).map(([Key, Value]) => ({ Key, Value }));
    return route53Response(call, {
      ResourceTagSet: { ResourceType: typeIn(call), ResourceId: id, Tags: { Tag: tags } },
    });
  },
};

const typeIn = ({ path }: AwsCall): string => (path.includes('/healthcheck/') ? 'healthcheck' : 'hostedzone');
const taggedBy = (store: Route53Store, call: AwsCall, id: string) =>
  typeIn(call) === 'healthcheck' ? requireHealthCheck(store, id) : store.zone(id);

function listHostedZones(store: Route53Store, { call }: Route53Request): AwsResponse {
  const { query } = call;
  const maxItems = Number(query.get('maxitems') ?? '100');
  const byName = call.action === 'ListHostedZonesByName';
  const set = query.get('delegationsetid')?.split('/').at(-1);
  const order = (name: string): string => name.split('.').reverse().join('.');
  let zones = [...store.zones.values()].filter((zone) => set === undefined || zone.delegationSet.id === set);
  const start = query.get('dnsname');
  if (byName) zones.sort((a, b) => (order(a.name) < order(b.name) ? -1 : 1));
  if (byName && start !== null) {
    const from = order(start.endsWith('.') ? start : `${start}.`);
    zones = zones.filter((zone) => order(zone.name) >= from);
  }
  const marker = query.get('marker') ?? query.get('hostedzoneid');
  if (marker !== null)
    zones = zones.slice(
      Math.max(
        0,
        zones.findIndex((zone) => zone.id === marker),
      ),
    );
  const rest = zones[maxItems];
  const markers = byName
    ? {
        ...(start === null ? {} : { DNSName: start }),
        ...(rest && { NextDNSName: rest.name, NextHostedZoneId: rest.id }),
      }
    : { Marker: marker ?? '', ...(rest && { NextMarker: rest.id }) };
  return route53Response(call, {
    HostedZones: { HostedZone: zones.slice(0, maxItems).map((zone) => hostedZoneXml(zone)) },
    IsTruncated: String(rest !== undefined),
    MaxItems: String(maxItems),
    ...markers,
  });
}

function listRecords(store: Route53Store, { call, id }: Route53Request): AwsResponse {
  const { query } = call;
  const maxItems = Math.min(Number(query.get('maxitems') ?? '300'), 300);
  const records = store.zone(id).records.filter((each) => isRecordAtOrAfterPageStart(each, query));
  const rest = records[maxItems];
  return route53Response(call, {
    ResourceRecordSets: { ResourceRecordSet: records.slice(0, maxItems).map((record) => recordXml(record)) },
    IsTruncated: String(rest !== undefined),
    MaxItems: String(maxItems),
    ...(rest && { NextRecordName: rest.name, NextRecordType: rest.type }),
    ...(rest?.weighted && { NextRecordIdentifier: rest.weighted.identifier }),
  });
}
