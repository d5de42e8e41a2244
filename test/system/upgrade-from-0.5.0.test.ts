import { testUpgradeOfInstalledControlPlane } from './upgrade-installed.ts';

await testUpgradeOfInstalledControlPlane('0.5.0');
