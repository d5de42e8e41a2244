/** `<program> <variant>`: the zone's Temporal worker as tests run it. It is bundled and copied to borders. */
import { runZoneWorker } from '../../../workers/zone.ts';
import { twice } from './twice.ts';
import { zoneIdentity } from './zone-identity.ts';

const variant = process.argv[2] ?? '';
await runZoneWorker({
  ...(variant.endsWith('twice') ? { wrap: twice } : {}),
  options: {
    identity: zoneIdentity(variant),
    // Send every heartbeat, so that a missed one is noticed.
    maxHeartbeatThrottleInterval: '1 second',
  },
});
