import { parse } from 'yaml';
import { z } from 'zod';
import { MACHINE_CONFIG_PATH } from '../../domain/machine-config.ts';
import type { MachineFiles } from '../host/files.ts';

const cloudConfig = z.object({ write_files: z.array(z.object({ path: z.string(), content: z.string() })) });

/**
 * Writes the machine config from user data if cloud-init has not. After a single failure of the metadata service,
 * cloud-init continues without user data until the next boot.
 *
 * @returns false if the machine belongs to no zone, as in a boot test
 * @throws the error of `readUserData`; systemd then restarts the join
 */
export async function ensureMachineConfig(
  files: MachineFiles,
  readUserData: () => Promise<string | undefined>,
): Promise<boolean> {
  // A power cut can leave the file empty, and cloud-init writes it only once.
  if ((files.read(MACHINE_CONFIG_PATH) ?? '') !== '') return true;
  const text = await readUserData();
  if (text?.startsWith('#cloud-config\n') !== true) return false;
  const { data } = cloudConfig.safeParse(parse(text));
  const file = data?.write_files.find(({ path }) => path === MACHINE_CONFIG_PATH);
  if (file) files.write({ path: MACHINE_CONFIG_PATH, text: file.content });
  return file !== undefined;
}
