import type { Clients } from '../cloud/clients.ts';
import type { Effects } from '../frame/effect-types.ts';
import type { ActivitySettings } from '../settings.ts';
import { accountLooks } from './account.ts';
import { adoptionLooks } from './adoption.ts';
import { backupsLooks } from './backups.ts';
import { dnsLooks } from './dns.ts';
import { driftLooks } from './drift.ts';
import { imageLooks } from './images.ts';
import { renderedLooks } from './initial-resources.ts';
import { instanceLooks } from './instances.ts';
import { machineLooks } from './machines.ts';
import { manifestLooks } from './manifests.ts';
import { planStore } from '../cloud/stored-plan.ts';
import { planLooks } from './plans.ts';
import { servicesRecordLooks } from './services-record.ts';
import { stillLedLooks } from './still-led.ts';
import { sweepLooks } from './sweep.ts';

/** Activities that look or wait, and change nothing. */
export const createLooks = (clients: Clients, effects: Partial<Effects>, settings: ActivitySettings) => ({
  ...accountLooks(clients),
  ...adoptionLooks(clients, effects, settings),
  ...backupsLooks(clients),
  ...dnsLooks(settings),
  ...driftLooks(clients, effects, settings),
  ...imageLooks(clients),
  ...instanceLooks(clients, settings),
  ...machineLooks(clients, settings),
  ...manifestLooks(clients),
  ...renderedLooks(clients),
  ...planLooks(planStore(clients.s3, settings.bucket)),
  ...servicesRecordLooks(clients),
  ...stillLedLooks(clients, settings),
  ...sweepLooks(clients, effects, settings),
});
