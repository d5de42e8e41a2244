/** The workflows besides operations that clients start, and which users the zone proxy lets start them. */
import type { OperationType } from '../operations.ts';

export const QUERY_WORKFLOW_ID_PREFIX = 'look-';

/**
 * `all`: every user, but a confined user only in the zones of their rules. `unconfined`: every other user. A list: the
 * users who may start or approve one of these operations, because the query sees more than the `view` role does.
 * A cluster-admin user can start every query.
 */
export type QueryAudience = 'all' | 'unconfined' | readonly OperationType[];

const PLANNING_SERVICES: readonly OperationType[] = [
  'ApplyServices',
  'RollingServiceUpdate',
  'UpgradeZone',
  'RecoverZone',
];

export const QUERY_WORKFLOWS: Readonly<Record<string, QueryAudience>> = {
  CompleteChartBundle: PLANNING_SERVICES,
  LetIn: 'all',
  ListIngressHosts: ['UpdateZone', 'UpgradeZone'],
  ListRemovedApiUses: ['UpdateZone', 'UpgradeZone'],
  ListUserObjects: ['UpgradeZone'],
  LookAtApplication: PLANNING_SERVICES,
  LookAtBakeLeftovers: [],
  LookAtClusterMade: 'unconfined',
  LookAtDiscovery: 'all',
  LookAtEtcd: 'unconfined',
  LookAtFoundZone: 'unconfined',
  LookAtGenerations: 'all',
  LookAtHealth: 'unconfined',
  LookAtLostZone: 'unconfined',
  LookAtNode: 'unconfined',
  LookAtService: 'all',
  LookAtWorkerIdentity: [],
  LookAtZone: 'all',
  LookUpForChart: PLANNING_SERVICES,
  PlanObjectRestore: ['RestoreObjects'],
};
