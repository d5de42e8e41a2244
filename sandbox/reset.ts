/** Takes the sandbox down and also deletes the images that were baked in it. */
import { existsSync, rmSync } from 'node:fs';
import { stopSandbox, type StopSandboxOptions } from './down.ts';
import { imagesFolder, sandboxHome } from './state.ts';

/** @returns whether there was anything to remove */
export async function resetSandbox({
  home = sandboxHome(),
  ...options
}: StopSandboxOptions = {}): Promise<boolean> {
  const taken = await stopSandbox({ home, ...options });
  if (!existsSync(home)) return taken;
  const hadImages = existsSync(imagesFolder(home));
  rmSync(home, { recursive: true });
  return taken || hadImages;
}
