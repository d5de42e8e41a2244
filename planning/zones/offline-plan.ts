import { planZone, type ZonePlan } from '../../domain/plans/zone/create.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { PLACEHOLDER_FACTS } from '../../domain/plans/zone/scaling.ts';

/** Plans a zone without an AWS account, to show its machines and their cost. The plan cannot be applied. */
export const planZoneOffline = (spec: ZoneSpec): ZonePlan => planZone(spec, PLACEHOLDER_FACTS, nodeUserData);
