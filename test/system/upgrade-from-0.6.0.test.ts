import { testUpgradeOfInstalledControlPlane } from './upgrade-installed.ts';

await testUpgradeOfInstalledControlPlane('0.6.0');
