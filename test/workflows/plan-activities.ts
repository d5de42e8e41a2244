/** The activities that compute and store plans, with an in-memory zone store. */
import { planMutations } from '../../activities/operation/plan-mutations.ts';
import type { WriteTextPageInput } from '../../activities/store/store-mutations.ts';
import type { PlanStore } from '../../activities/cloud/store/plans.ts';
import { planQueries } from '../../activities/operation/plan-queries.ts';
import { storeKeyOfTextPage } from '../../domain/store/operation-text.ts';
import type { PlannerDependencies } from '../../domain/plans/planners.ts';
import { bakeUserData } from '../../machine/bake-user-data.ts';
import { bootTestUserData } from '../../machine/boot-test-user-data.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { probeUserData } from '../../machine/probe-user-data.ts';

const missing = () => Promise.reject(new Error('The test has not provided this plan source'));
const SOURCES = {
  manifest: missing,
  backup: missing,
  ground: missing,
  services: missing,
  recordSets: missing,
  controlPlane: missing,
  recoverySource: missing,
  zones: missing,
  imageTags: missing,
};
const USER_DATA = {
  node: nodeUserData,
  builder: bakeUserData,
  tester: bootTestUserData,
  probe: probeUserData,
};

export function planActivities(
  { sources = SOURCES, userData = USER_DATA }: Partial<PlannerDependencies> = {},
  kept = new Map<string, string>(),
) {
  const store: PlanStore = {
    bucket: 'store',
    read: async (key) => kept.get(key),
    overwrite: async (key, text) => kept.set(key, text),
    write: async (key, text) => !kept.has(key) && kept.set(key, text).size > 0,
  };
  const write = async ({ text, ...name }: WriteTextPageInput) =>
    void kept.set(storeKeyOfTextPage(name), text);
  return { ...planMutations(store, { userData, sources }), ...planQueries(store), 'page.write': write };
}
