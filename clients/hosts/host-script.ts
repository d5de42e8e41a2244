/** The folder that a user carries to a host outside EC2: a script with a one-time token, and the image's recipe. */
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { AwsClients } from '../../connections/aws.ts';
import { ClientError } from '../../connections/errors.ts';
import { readObjectText } from '../../connections/zone-store.ts';
import { HOUR } from '../../domain/durations.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { sha256Hex } from '../../domain/hash.ts';
import { EXTERNAL_HOST_ID_FORMAT } from '../../domain/hosts.ts';
import { recipeArchiveKey } from '../../domain/image/archive.ts';
import type { MachinePlan, ZoneLayout } from '../../domain/zone/layout/layout.ts';
import { machineConfig } from '../../domain/zone/layout/machine-config.ts';
import { certificateAuthoritiesFolder } from '../../domain/zone/steps/access-steps.ts';
import { hostScriptName, RECIPE_ARCHIVE_NAME, renderJoinScript } from '../../machine/join-script.ts';
import { findImage } from '../../planning/images/catalog.ts';
import { readStoredArchiveChecksum } from '../../planning/recipes/upload.ts';
import { progressBar } from '../../domain/transfers.ts';
import { downloadObject } from '../../connections/s3-transfers.ts';

export interface HostScriptOptions {
  readonly address?: string;
  /** Output folder for the script. */
  readonly out?: string;
  /** How long the script is valid, in milliseconds. */
  readonly expires?: number;
}

/** The archive in the zone store that an image was baked from. */
export interface StoredRecipe {
  readonly bucket: string;
  readonly key: string;
  readonly architecture: string;
  readonly archiveSha256: string;
}

/** Upper limit for a script's validity, because its operation holds the zone lock while it waits for the host. */
const MAX_EXPIRY_MS = 2 * HOUR;

/** Makes a host's id and token. Only the script may contain `token`. */
export function newInvitation(expiresMs: number) {
  const token = randomBytes(32).toString('hex');
  return {
    token,
    id: EXTERNAL_HOST_ID_FORMAT.prefix + randomBytes(EXTERNAL_HOST_ID_FORMAT.digits / 2).toString('hex'),
    tokenSha256: sha256Hex(token),
    expiresAt: new Date(Date.now() + expiresMs).toISOString(),
  };
}

export function validateScriptOptions(folder: string, expires: number): void {
  const issues: InputIssue[] = [];
  if (existsSync(folder))
    issues.push({ path: '--out', value: folder, expected: 'a folder that does not exist yet' });
  if (expires > MAX_EXPIRY_MS)
    issues.push({ path: '--expires', value: `${expires / HOUR}h`, expected: 'at most 2h' });
  if (issues.length > 0) throw new InvalidInput('the options', issues);
}

/** Finds the recipe that the zone's image was baked from, for the host to install. @throws {ClientError} if missing */
export async function findRecipe(
  aws: AwsClients,
  bucket: string,
  { zone, imageId }: { readonly zone: string; readonly imageId: string },
): Promise<StoredRecipe> {
  const { recipeDigest, architecture } = await findImage(aws, imageId);
  const key = recipeArchiveKey(recipeDigest);
  const archiveSha256 = await readStoredArchiveChecksum(aws.s3, bucket, key);
  if (archiveSha256 !== undefined) return { bucket, key, architecture, archiveSha256 };
  const message = `Cannot write a script for a host of "${zone}": zone store "${bucket}" lacks the recipe of its image "${imageId}"`;
  throw new ClientError('refused', message, {
    expectation: `"${key}", copied from the zone store that was used to bake the image`,
  });
}

/** Reads the CA certificate by which a host recognizes the zone's borders. */
export const readKubernetesCa = (aws: AwsClients, layout: ZoneLayout): Promise<string | undefined> =>
  readObjectText(
    aws,
    layout.facts.bucket,
    `${certificateAuthoritiesFolder(layout)}/kubernetes/certificate.pem`,
  );

/** Creates the folder, and downloads the recipe into it. */
export async function downloadRecipe(
  aws: AwsClients,
  { bucket, key }: StoredRecipe,
  folder: string,
  report: (line: string) => void,
): Promise<void> {
  const onBytes = progressBar('downloading the recipe', report);
  const { Body } = await downloadObject(aws.s3, { Bucket: bucket, Key: key }, { onBytes });
  await mkdir(folder, { recursive: true, mode: 0o700 });
  await writeFile(join(folder, RECIPE_ARCHIVE_NAME), Body);
}

/** Completes the folder with the script and the checksums. */
export async function writeScript(
  folder: string,
  layout: ZoneLayout,
  machine: MachinePlan,
  { recipe, ...given }: { readonly recipe: StoredRecipe; readonly authority: string; readonly token: string },
): Promise<void> {
  const { hosts } = layout.spec;
  if (hosts === undefined || machine.host === undefined)
    throw new TypeError(`Cannot write a script for ${machine.name}: it is not a host outside EC2`);
  const { architecture, archiveSha256 } = recipe;
  const { expiresAt } = machine.host;
  const config = machineConfig(layout, machine);
  const script = renderJoinScript({ ...given, config, hosts, architecture, archiveSha256, expiresAt });
  const name = hostScriptName(config);
  await writeFile(join(folder, name), script, { mode: 0o700 });
  await writeFile(
    join(folder, 'SHA256SUMS'),
    `${sha256Hex(script)}  ${name}\n${archiveSha256}  ${RECIPE_ARCHIVE_NAME}\n`,
  );
}
