import { planZone, type ZonePlan } from '../../domain/plans/zone/create.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';

/** Placeholders for what a plan takes from the account. They affect neither the machines nor their cost. */
const PLACEHOLDER_FACTS = {
  accountId: '000000000000',
  bucket: 'zone-store',
  storePrefix: '',
  imageId: 'ami-00000000',
  temporal: { address: 'temporal.invalid:7233', namespace: 'default' },
};

/** Plans a zone without an AWS account, to show its machines and their cost. The plan cannot be applied. */
export const planZoneOffline = (spec: ZoneSpec): ZonePlan => planZone(spec, PLACEHOLDER_FACTS, nodeUserData);
