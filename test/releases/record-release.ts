/** `npm run record-release`: records the samples of the version in `package.json`. See `docs/develop/releasing.md`. */
import { join, relative } from 'node:path';
import { DAY } from '../../domain/durations.ts';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import { DEFAULT_KUBERNETES_VERSION, minorVersionOf } from '../../domain/zone/spec/versions.ts';
import { KUBERNETES_END_OF_LIFE } from '../../domain/zone/state/age.ts';
import { recordRelease } from './record.ts';
import { RELEASES, ROOT } from './surface.ts';

function assertKubernetesHasSupportLeft(): void {
  const end = KUBERNETES_END_OF_LIFE[`1.${minorVersionOf(DEFAULT_KUBERNETES_VERSION)}`] ?? '';
  if (Date.parse(end) - Date.now() > 122 * DAY) return;
  throw new Error(
    `"init" writes Kubernetes ${DEFAULT_KUBERNETES_VERSION}, whose support ends on "${end}"; expected at least four more months`,
  );
}

const folder = join(RELEASES, ZONEWRIGHT_VERSION);
try {
  assertKubernetesHasSupportLeft();
  await recordRelease(folder, join(ROOT, 'test/fixtures/histories', ZONEWRIGHT_VERSION));
  process.stdout.write(`Recorded ${relative(ROOT, folder)}\n`);
} catch (error) {
  process.stderr.write(`error: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exitCode = 1;
}
