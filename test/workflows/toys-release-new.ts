import { released } from './toys-release.ts';

export const { ToyOperation, ToyPatched, ToyKeeper, ZoneKeeper, ZoneWatch } = released('new');
