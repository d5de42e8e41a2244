/** Records the zone store of a real zone: this checkout creates it on machines, applies services, and takes a backup. Needs root. */
import { copyFileSync, mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseDocument } from 'yaml';
import { withAws } from '../../connections/aws.ts';
import { loadContext } from '../../connections/contexts.ts';
import { PREVIOUS_RELEASE } from '../../domain/release.ts';
import { SANDBOX_KUBERNETES } from '../../toolchain/index.ts';
import { withSharedSandbox } from '../runner/shared-sandbox.ts';
import { good, root } from '../system/cli.ts';
import { kubectl, machinesOf } from '../system/machines.ts';
import {
  copyZoneStore,
  SAMPLE_VALUES,
  SAMPLE_ZONE,
  writeZoneSample,
  zoneSampleFolder,
} from './zone-sample.ts';

export async function recordZone(folder: string): Promise<void> {
  writeUserFiles(folder);
  using scratch = mkdtempDisposableSync(join(tmpdir(), 'zonewright-sample-'));
  const passwordFile = join(scratch.path, 'password');
  writeFileSync(passwordFile, SAMPLE_VALUES.password);
  await withSharedSandbox(root, console.log, async () => {
    await good('sandbox', 'up', '--speed=5');
    await good('zone', 'create', join(folder, 'zone.yaml'), '--yes');
    await good('secret', 'set', 'password', '--file', passwordFile);
    await good(
      'service',
      'apply',
      join(folder, 'services.yml'),
      `--zone=${SAMPLE_ZONE}`,
      '--soak=1s',
      '--yes',
    );
    const border = (await machinesOf(SAMPLE_ZONE)).get('border-0');
    const create = (...args: string[]) => kubectl(border, 'create', ...args);
    await create('configmap', 'books', `--from-literal=title=${SAMPLE_VALUES.configMap}`);
    await create('secret', 'generic', 'books', `--from-literal=password=${SAMPLE_VALUES.secret}`);
    await good('etcd', 'backup', SAMPLE_ZONE);
    const context = loadContext('sandbox');
    writeZoneSample(folder, await withAws(context, (aws) => copyZoneStore(aws, context.store.bucket)));
  });
}

/** Takes the files of the previous sample. A recipe's folder would leave this computer's path in the zone store. */
function writeUserFiles(folder: string): void {
  const previous = zoneSampleFolder(PREVIOUS_RELEASE);
  mkdirSync(folder, { recursive: true });
  for (const name of ['services.yml', 'shop.yaml']) copyFileSync(join(previous, name), join(folder, name));
  const zone = parseDocument(readFileSync(join(previous, 'zone.yaml'), 'utf8'));
  zone.setIn(['image', 'recipe'], 'builtin:zone');
  zone.setIn(['kubernetes', 'version'], SANDBOX_KUBERNETES);
  writeFileSync(join(folder, 'zone.yaml'), String(zone));
}
