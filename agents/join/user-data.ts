import { parse } from 'yaml';
import { z } from 'zod';
import { MACHINE_CONFIG_PATH } from '../../domain/machine-config.ts';
import type { MachineFiles } from '../host/files.ts';

const cloudConfig = z.object({ write_files: z.array(z.object({ path: z.string(), content: z.string() })) });

/**
 * Writes the machine's configuration where cloud-init has not: that goes on without user data, until the next boot, after a
 * single failure of the metadata service.
 *
 * @returns false for a machine of no zone, as that of a boot test
 * @throws what `readUserData` throws; the unit starts the join again
 */
export async function ensureConfiguration(
  files: MachineFiles,
  readUserData: () => Promise<string | undefined>,
): Promise<boolean> {
  // A power cut may leave it empty, and cloud-init writes it once.
  if ((files.read(MACHINE_CONFIG_PATH) ?? '') !== '') return true;
  const text = await readUserData();
  if (text?.startsWith('#cloud-config\n') !== true) return false;
  const { data } = cloudConfig.safeParse(parse(text));
  const file = data?.write_files.find(({ path }) => path === MACHINE_CONFIG_PATH);
  if (file) files.write({ path: MACHINE_CONFIG_PATH, text: file.content });
  return file !== undefined;
}
