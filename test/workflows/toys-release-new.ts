import { released } from './toys-release.ts';

export const { ToyOperation, ToyPatched, ToyKeeper, ZoneKeeper, ZoneWatch } = released('new');
export { ToyOperation as CheckDrift, ToyOperation as EtcdBackupRestore, ToyOperation as NodeReplace };
export { ZoneWatch as PoolWatch, ZoneWatch as SpotWatch };
