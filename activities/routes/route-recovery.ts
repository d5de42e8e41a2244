/** Finds out whether an announced outage has ended, while the old pods of the trials still serve. */
import { Context } from '@temporalio/activity';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  ClientsComparison,
  groupOf,
  hasAnswered,
  thresholdOf,
  type AnnouncedOutage,
} from '../../domain/services/health/route-guard.ts';
import { withDiscoveryEtcd } from '../cloud/etcd/discovery.ts';
import { readIngressState } from '../ingress/state.ts';
import type { ServicesAccess } from '../service/access.ts';
import { ClientCounts, countBetween } from './client-counts.ts';
import type { RouteWatch } from './route-watch.ts';
import { arePodsStarting } from './starting-pods.ts';
import { forSomeRoutes, SyntheticRequests } from './synthetic-requests.ts';

const PERIOD_MS = 2_000;
/** Pods that depend on a restarted workload get this many periods. They may never recover, if the release has made them outdated. */
const PERIODS = 3;
/** A route that had clients needs this many of their requests, because a start page may not need the workload. */
const MIN_REQUESTS = 5;

export interface RouteRecovery extends RouteWatch {
  readonly outages: readonly AnnouncedOutage[];
}

/** False unless every route shows that it works. */
export async function haveRoutesRecovered(access: ServicesAccess, input: RouteRecovery): Promise<boolean> {
  const { routes, baseline, outages } = input;
  const clients = new ClientCounts(access.discovery, input.countAs, routes);
  const signal = Context.current().cancellationSignal;
  await clients.ask();
  let first = await clients.read();
  for (let period = 0; period < PERIODS; period++) {
    await sleep(PERIOD_MS, undefined, { signal });
    const last = await clients.read();
    const looksWorse = (group: string): boolean =>
      new ClientsComparison(baseline, group, thresholdOf(routes, group)).looksWorse(
        countBetween(first, last, group),
      );
    if (routes.map(groupOf).some(looksWorse) || (await arePodsStarting(access, outages))) {
      first = last;
      continue;
    }
    const hasTooFew = (group: string): boolean =>
      Boolean(baseline.clients[group]?.earlier.requests || baseline.clients[group]?.lately.requests) &&
      countBetween(first, last, group).requests < MIN_REQUESTS;
    if (routes.map(groupOf).some(hasTooFew)) continue;
    const unproven = routes.filter((route) => countBetween(first, last, groupOf(route)).requests === 0);
    if (await allAnswer(access, { ...input, routes: unproven })) return true;
  }
  return false;
}

async function allAnswer(access: ServicesAccess, { routes, baseline }: RouteWatch): Promise<boolean> {
  const state = await withDiscoveryEtcd(access.discovery, readIngressState);
  const requests = new SyntheticRequests(access, state, Context.current().cancellationSignal);
  let answered = 0;
  await forSomeRoutes(routes, async (route) => {
    const before = baseline.answers[route.name];
    if (hasAnswered(before) && (await requests.round(route, 'first', before.slowestMs)).failed === 0)
      answered += 1;
  });
  return answered === routes.length;
}
