/** Turns an administrator's context into the settings of the control plane. */
import { randomUUID } from 'node:crypto';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { ClientError } from '../../connections/errors.ts';
import { readFileUpToLimit } from '../../connections/read-limited.ts';
import { permissionsBoundaryArn, workerRoleArn } from '../../domain/aws/account-names.ts';
import { workerRolesFor } from '../../domain/aws/worker-roles.ts';
import {
  settingsKey,
  type ServerSettings,
  type SharedContext,
} from '../../domain/control-plane/installation.ts';
import { payloadKmsKeysOf } from '../../domain/payload-encryption.ts';
import { differenceText, valueDifferences } from '../../domain/services/spec/difference.ts';
import type { ControlPlaneAccount } from './installer.ts';
import { writeSealedDocument, type Bucket } from '../../connections/control-plane/sealed-objects.ts';
import { USER_INPUT_LIMITS } from '../../domain/input/limits.ts';
import { assertListedAsAdministrator } from './first-user.ts';

/**
 * Leaves out how this computer connects, and gives each server its least-privilege role.
 *
 * @throws {InvalidInput} if the settings would lock the caller out
 */
export function serverContextOf(
  { context, caller }: Pick<ControlPlaneAccount, 'context' | 'caller'>,
  regionalNames: boolean,
): Pick<ServerSettings, 'context' | 'contextFiles'> {
  const {
    name: _name,
    temporal: _temporal,
    zoneProxy: _proxy,
    awsCredentials: _credentials,
    ...rest
  } = context;
  assertListedAsAdministrator(context, caller.arn);
  const { region } = rest.aws;
  const place = { region, accountId: caller.accountId, regionalNames };
  const roles = Object.fromEntries(
    workerRolesFor(payloadKmsKeysOf(context)).map((role) => [role, workerRoleArn(role, place)]),
  );
  const shared: SharedContext = structuredClone({
    ...rest,
    aws: { region, permissionsBoundary: permissionsBoundaryArn(place), roles },
  });
  const contextFiles: Record<string, string> = {};
  const carry = (path: string, as: string): string => {
    contextFiles[as] = readText(path);
    return as;
  };
  if (shared.prices !== undefined) shared.prices = carry(shared.prices, 'context/prices.yaml');
  for (const key of shared.payloadEncryption?.keys ?? [])
    if (key.file !== undefined) key.file = carry(key.file, `context/${key.id}`);
  return { context: shared, contextFiles };
}

export function readText(path: string): string {
  try {
    const bytes = readFileUpToLimit(path);
    if (bytes.length > USER_INPUT_LIMITS.fileBytes)
      throw new Error(`it has more than ${USER_INPUT_LIMITS.fileBytes} bytes`);
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch (cause) {
    throw new ClientError('usage', `Cannot read "${path}" for the control plane`, {
      cause,
      expectation: 'a text file in UTF-8',
    });
  }
}

/** Reads the files of `--files`, except hidden ones. */
export function readServerFiles(folder: string): ServerSettings['files'] {
  if (statSync(folder, { throwIfNoEntry: false })?.isDirectory() !== true)
    throw new ClientError('usage', `Invalid --files "${folder}"`, {
      expectation: 'a folder, with files such as notify.yaml and serve.env',
    });
  const names = readdirSync(folder).filter((name) => !name.startsWith('.'));
  return Object.fromEntries(names.map((name) => [name, readText(join(folder, name))]));
}

/** One line for each difference. Files can hold secrets, so they are only named. */
export function settingsDifferences(before: ServerSettings, after: ServerSettings): string[] {
  const filesOf = ({ files, contextFiles }: ServerSettings): object => ({ ...files, ...contextFiles });
  const visible = ({ context, slack }: ServerSettings): object => ({
    ...context,
    ...(slack && { slack: slack.policy }),
  });
  const hasNewToken =
    after.slack &&
    (['botToken', 'appToken'] as const).some((token) => before.slack?.[token] !== after.slack?.[token]);
  return [
    ...valueDifferences(visible(before), visible(after)).map(differenceText),
    ...(hasNewToken ? ['the Slack bot gets new tokens'] : []),
    ...valueDifferences(filesOf(before), filesOf(after)).map(
      (file) =>
        `file ${file.path}: ${'after' in file ? ('before' in file ? 'changed' : 'added') : 'removed'}`,
    ),
  ];
}

/** Returns the id of the stored settings. */
export async function storeSettings(store: Bucket, settings: ServerSettings): Promise<string> {
  const id = randomUUID();
  await writeSealedDocument(store, settingsKey(id), settings);
  return id;
}
