import { KUBERNETES_TAG } from '../../../domain/image/tags.ts';
import type { Tags } from '../../../domain/zone/state/releases.ts';
import type { PlanSources } from '../../../domain/plans/planners.ts';
import { readRecoverySource } from '../../../connections/backups/recovery-source.ts';
import { backupDocuments, PROOF_KEY, storeWith } from '../../domain/recovery-fixture.ts';
import type { Responses } from './response-types.ts';
import type { World } from './world.ts';
import { manifestOf, zoneStore } from './zone-store.ts';

const nothing = (): undefined => undefined;

type RecoveryActivity =
  | `recovery.${'pin' | 'unpin' | 'services' | 'serviceNames' | 'serviceRecords'}`
  | 'drill.hasZone'
  | 'recovery.keyOpens'
  | 'secrets.open'
  | 'services.answer';

export const recoveryResponses: Pick<Responses, RecoveryActivity> = {
  'recovery.pin': nothing,
  'recovery.unpin': nothing,
  'recovery.serviceNames': (_backup, world) => Object.keys(world.services),
  'recovery.serviceRecords': ({ running }, world) =>
    Object.fromEntries(Object.keys(running).map((service) => [service, world.services[service]])),
  'recovery.services': (_plan, world) => zoneStore['services.copy']({ bucket: '', from: '', to: '' }, world),
  'drill.hasZone': ({ operation }, { successor }) =>
    successor?.manifest?.facts?.drill?.operation === operation && successor.manifest.state !== 'destroyed',
  'recovery.keyOpens': nothing,
  'secrets.open': nothing,
  'services.answer': nothing,
};

export const IMAGE_OF_1_36 = 'ami-0136';
const IMAGE_TAGS: Readonly<Record<string, Tags>> = { [IMAGE_OF_1_36]: { [KUBERNETES_TAG]: '1.36' } };

/** The world's zone has one backup, with the services that run now. */
export const recoverySources = (
  world: World,
): Pick<PlanSources, 'recoverySource' | 'zones' | 'imageTags'> => ({
  recoverySource: (name) => {
    const documents = backupDocuments(manifestOf(world), world.services);
    const { [PROOF_KEY]: _proof, ...unproven } = documents;
    return readRecoverySource(storeWith(world.backups === 'proven' ? documents : unproven), name, Date.now());
  },
  zones: async () => [manifestOf(world)],
  imageTags: async (id) => IMAGE_TAGS[id] ?? {},
});
