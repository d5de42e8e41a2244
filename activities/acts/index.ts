import type { Clients } from '../cloud/clients.ts';
import type { Effects } from '../frame/effect-types.ts';
import type { ActivitySettings } from '../settings.ts';
import { amendActs } from './amend.ts';
import { backupsActs } from './backups.ts';
import { bakeActs } from './bake.ts';
import { environmentActs } from './environment.ts';
import { instanceActs } from './instances.ts';
import { leftoversActs } from './leftovers.ts';
import { manifestActs } from './manifests.ts';
import { planStore } from '../cloud/stored-plan.ts';
import { planActs, planChecks, planMeans } from './plans.ts';
import { servicesRecordActs } from './services-record.ts';
import { storeActs } from './store.ts';
import { tagActs } from './tags.ts';

/** Activities that change something and have no undo: each needs the lease of its operation. */
export const createActs = (clients: Clients, effects: Partial<Effects>, settings: ActivitySettings) => ({
  ...amendActs(effects),
  ...backupsActs(clients),
  ...bakeActs(clients),
  ...environmentActs(clients),
  ...instanceActs(clients),
  ...leftoversActs(clients, effects, settings),
  ...manifestActs(clients, settings),
  ...planActs(
    planStore(clients.s3, settings.bucket),
    planMeans(clients, settings.bucket),
    planChecks(clients, settings.bucket),
  ),
  ...servicesRecordActs(clients),
  ...storeActs(clients, settings),
  ...tagActs(clients, effects),
});
