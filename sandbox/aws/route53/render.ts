/** Builds Route 53's XML responses. */
import type { AwsResponse, AwsCall } from '../proxy/call.ts';
import type { XmlObject } from '../proxy/xml.ts';
import type { Route53Change, DelegationSet, HostedZone, RecordSet } from './store.ts';

const NAMESPACE = 'https://route53.amazonaws.com/doc/2013-04-01/';

export function route53Response(call: AwsCall, fields: XmlObject): AwsResponse {
  const document = { name: `${call.action}Response`, fields: { '@xmlns': NAMESPACE, ...fields } };
  return { status: 200, headers: {}, document };
}

export function hostedZoneXml(zone: HostedZone): XmlObject {
  return {
    Id: `/hostedzone/${zone.id}`,
    Name: zone.name,
    CallerReference: zone.callerReference,
    Config: { Comment: zone.comment, PrivateZone: String(zone.vpc !== undefined) },
    ResourceRecordSetCount: String(zone.records.length),
  };
}

export function delegationSetXml(set: DelegationSet): XmlObject {
  return {
    ...(set.reusable ? { Id: `/delegationset/${set.id}`, CallerReference: set.callerReference } : {}),
    NameServers: { NameServer: [...set.nameServers] },
  };
}

/** Renders a change's status: PENDING for `changeMs` after it is submitted, then INSYNC. */
export function route53ChangeInfoXml(change: Route53Change, changeMs: number): XmlObject {
  return {
    Id: `/change/${change.id}`,
    Status: Date.now() - change.submittedAt.getTime() < changeMs ? 'PENDING' : 'INSYNC',
    SubmittedAt: change.submittedAt.toISOString(),
    ...(change.comment === '' ? {} : { Comment: change.comment }),
  };
}

export function recordXml(record: RecordSet): XmlObject {
  const { name, type, ttl, values, alias, weighted } = record;
  const policy = weighted && {
    SetIdentifier: weighted.identifier,
    Weight: String(weighted.weight),
    ...(weighted.healthCheckId === undefined ? {} : { HealthCheckId: weighted.healthCheckId }),
  };
  if (alias !== undefined) {
    const { zoneId, name: target, evaluateHealth } = alias;
    const AliasTarget = {
      HostedZoneId: zoneId,
      DNSName: target,
      EvaluateTargetHealth: String(evaluateHealth),
    };
    return { Name: name, Type: type, ...policy, AliasTarget };
  }
  const records = values.map((Value) => ({ Value }));
  return {
    Name: name,
    Type: type,
    ...policy,
    TTL: String(ttl),
    ResourceRecords: { ResourceRecord: records },
  };
}
