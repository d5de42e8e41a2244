import { suite } from 'node:test';
import { openRelease } from './old-release.ts';
import { testUpgradeInPlace } from './upgrade-in-place.ts';

const release = await openRelease('0.4.0');
suite('a zone of 0.4.0 under the current control plane', () => testUpgradeInPlace(release));
