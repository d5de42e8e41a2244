/** The baseline of operations on machines: an instance of the source image, launched and terminated with plain EC2 calls. */
import { existsSync, readFileSync } from 'node:fs';
import { machineDiskPaths } from '../sandbox/machines/disk.ts';
import { sandboxHome, type SandboxState } from '../sandbox/state.ts';
import { createLaunchTarget, ec2Client, runInstance, terminate, until } from './launch.ts';
import type { Measurements } from './measurement.ts';

const USER_DATA = '#cloud-config\nwrite_files: [{ path: /etc/bench, content: bench }]\n';
/** What cloud-init prints on the console when it is done. */
const FINISHED = 'finished at';

/** @returns the seconds that the boot took */
export async function measurePlainInstance(state: SandboxState, figures: Measurements): Promise<number> {
  const ec2 = ec2Client(state);
  const target = await createLaunchTarget(ec2, state);
  const began = performance.now();
  const id = await figures.time('boot', async () => {
    const launched = await runInstance(ec2, target, USER_DATA);
    const { console } = machineDiskPaths(sandboxHome(), launched);
    await until(`cloud-init on ${launched}`, 120_000, () =>
      Promise.resolve(existsSync(console) && readFileSync(console, 'utf8').includes(FINISHED)),
    );
    return launched;
  });
  const seconds = (performance.now() - began) / 1000;
  await figures.time('termination', () => terminate(ec2, id));
  ec2.destroy();
  return seconds;
}
