import { released } from './toys-release.ts';

export const { ToyOperation, ToyKeeper, ZoneKeeper, ZoneWatch } = released('new');
