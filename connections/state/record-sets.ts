import {
  ListResourceRecordSetsCommand,
  type ListResourceRecordSetsCommandInput,
  type ResourceRecordSet,
  type Route53Client,
} from '@aws-sdk/client-route-53';
import { allPages } from '../pagination.ts';

type PageStart = Pick<
  ListResourceRecordSetsCommandInput,
  'StartRecordName' | 'StartRecordType' | 'StartRecordIdentifier'
>;

/** Lists all record sets of a hosted zone. Weighted sets share a name and type, so paging also needs the identifier. */
export const listHostedZoneRecords = (route53: Route53Client, HostedZoneId: string, signal?: AbortSignal) =>
  allPages<ResourceRecordSet, PageStart>(async (from) => {
    const command = new ListResourceRecordSetsCommand({ HostedZoneId, ...from });
    const page = await route53.send(command, signal && { abortSignal: signal });
    const next = {
      StartRecordName: page.NextRecordName,
      StartRecordType: page.NextRecordType,
      StartRecordIdentifier: page.NextRecordIdentifier,
    };
    return { items: page.ResourceRecordSets ?? [], next: page.IsTruncated ? next : undefined };
  });
