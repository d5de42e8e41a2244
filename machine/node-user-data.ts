import {
  MACHINE_CONFIG_PATH,
  machineConfigSchema,
  type MachineConfigInput,
} from '../domain/machine-config.ts';
import { parse } from '../domain/input/parse.ts';
import { renderCloudConfig } from './user-data.ts';

/**
 * Renders the user data of a zone's machine: only the machine config, and no secret. The image's join unit reads it.
 *
 * @throws {InvalidInput} if the config is invalid, so that no machine is launched with it
 */
export function nodeUserData({ expiresAt, ...config }: MachineConfigInput): string {
  const what = `configuration of ${config.role} ${config.slot}`;
  const content = `${JSON.stringify(parse(machineConfigSchema, config, what), undefined, 1)}\n`;
  const files = [{ path: MACHINE_CONFIG_PATH, content, permissions: '0644' }];
  return renderCloudConfig(what, { files, commands: [] }, expiresAt);
}
