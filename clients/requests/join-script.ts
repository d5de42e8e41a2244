import { GetObjectCommand } from '@aws-sdk/client-s3';
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { withAws, type AwsClients } from '../../connections/aws.ts';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { readObjectText } from '../../connections/zone-store.ts';
import { rewordForDisplay } from '../../domain/display-text.ts';
import { recipeArchiveKey } from '../../domain/image/archive.ts';
import { HOUR } from '../../domain/durations.ts';
import { InvalidInput, ZonewrightError, type InputIssue } from '../../domain/errors.ts';
import { sha256Hex } from '../../domain/hash.ts';
import { formatTime } from '../../domain/text/time.ts';
import { parse } from '../../domain/input/parse.ts';
import { certificateAuthoritiesFolder } from '../../domain/zone/steps/access-steps.ts';
import { machineConfig } from '../../domain/zone/layout/machine-config.ts';
import { EXTERNAL_HOST_ID_FORMAT, externalHostSchema } from '../../domain/hosts.ts';
import { joinSteps, planJoin, type JoinSteps } from '../../domain/zone/operations/join.ts';
import { zoneOverview, type ZoneManifest } from '../../domain/zone/state/manifest.ts';
import {
  RECIPE_ARCHIVE_NAME,
  renderJoinScript,
  type JoinScriptParameters,
} from '../../machine/join-script.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { findImage } from '../images/catalog.ts';
import { readStoredArchiveChecksum } from '../recipes/upload.ts';
import { formatTable } from '../terminal/output.ts';
import { findActiveZone } from '../zones/find-zone.ts';
import { assertVersionSkew } from '../zones/skew.ts';
import { assertBordersSupportOperation, assertZoneImageUsable } from '../zones/releases.ts';
import { formatNodeJoinResult } from './node-join.ts';
import { operationRequest, type OperationRequest } from './request.ts';
import type { RequestDependencies } from './sources.ts';

export interface JoinScriptOptions {
  readonly address?: string;
  readonly via?: string;
  /** Output folder for the script. Default: `join-<zone>-<machine>`. */
  readonly out?: string;
  /** How long the script is valid, in milliseconds. */
  readonly expires?: number;
  readonly machine?: string;
}

/** Upper limit for a join script's validity, because the join holds the zone lock while it waits for the host. */
const MAX_EXPIRY_MS = 2 * HOUR;

/** Plans the join of a non-EC2 host. Starting the request writes the script to run on it. @throws {InvalidInput} */
export async function prepareJoinScript(
  { context, progress }: RequestDependencies,
  zone: string,
  { address, via, out, machine, expires = HOUR / 2 }: JoinScriptOptions,
): Promise<OperationRequest<'NodeJoin'>> {
  const [token, expiresAt] = [randomBytes(32).toString('hex'), new Date(Date.now() + expires).toISOString()];
  const id = EXTERNAL_HOST_ID_FORMAT.prefix + randomBytes(EXTERNAL_HOST_ID_FORMAT.digits / 2).toString('hex');
  const host = parse(
    externalHostSchema,
    { id, address, via, expiresAt, tokenSha256: sha256Hex(token) },
    'the options',
  );
  const manifest = await findActiveZone(zone, context);
  await assertBordersSupportOperation(context, manifest, { type: 'NodeJoin' });
  const request = { role: 'worker', machine, host } as const;
  const plan = planJoin(manifest, request, nodeUserData);
  const { name, podCidr } = plan.machine;
  const folder = out ?? `join-${plan.zone}-${name}`;
  validateScriptOptions(folder, expires);
  await assertZoneImageUsable(context, manifest);
  await withAws(context, (aws) => assertVersionSkew(aws, manifest, [plan]));
  const recipe = await withAws(context, (aws) => recipeOf(aws, context.store.bucket, manifest));
  return operationRequest({
    type: 'NodeJoin',
    id: `join-${plan.zone}-${name}`,
    question: `Join the host at ${address} to ${plan.domain} as ${name}?`,
    plan: [
      `the host at ${address} joins ${plan.domain} as ${name}; its own network must route ${podCidr} to it`,
      `other changes to ${plan.zone} wait for this join, until ${formatTime(expiresAt)} at the latest`,
      formatTable(
        ['step', 'kind', 'does'],
        plan.steps.map(({ step, kind, summary }) => [step, kind, rewordForDisplay(summary)]),
      ),
    ].join('\n'),
    document: plan,
    hash: plan.hash,
    input: {
      ...request,
      machine: name,
      zone: plan.zone,
      environment: plan.environment,
      bucket: context.store.bucket,
    },
    provide: async () => {
      const steps = joinSteps(zoneOverview(manifest), request, nodeUserData);
      await withAws(context, (aws) => writeFolder(aws, folder, steps, { ...recipe, token, expiresAt }));
      progress(`copy "${folder}" to the host, and run "./join" in it as root`);
    },
    done: formatNodeJoinResult,
  });
}

function validateScriptOptions(folder: string, expires: number): void {
  const issues: InputIssue[] = [];
  if (existsSync(folder))
    issues.push({ path: '--out', value: folder, expected: 'a folder that does not exist yet' });
  if (expires > MAX_EXPIRY_MS)
    issues.push({ path: '--expires', value: `${expires / HOUR}h`, expected: 'at most 2h' });
  if (issues.length > 0) throw new InvalidInput('the options', issues);
}

/** Finds the recipe that the zone's image was baked from, for the host to install. @throws {ClientError} if missing */
async function recipeOf(aws: AwsClients, bucket: string, { zone, imageId }: ZoneManifest) {
  const { recipeDigest, architecture } = await findImage(aws, imageId);
  const key = recipeArchiveKey(recipeDigest);
  const archiveSha256 = await readStoredArchiveChecksum(aws.s3, bucket, key);
  if (archiveSha256 !== undefined) return { key, architecture, archiveSha256 };
  const message = `Cannot write a join script for "${zone}": zone store "${bucket}" lacks the recipe of its image "${imageId}"`;
  throw new ClientError(EXIT.refused, message, {
    expectation: `"${key}", copied from the zone store that was used to bake the image`,
  });
}

async function writeFolder(
  aws: AwsClients,
  folder: string,
  { layout, machine }: JoinSteps,
  { key, ...given }: Omit<JoinScriptParameters, 'config' | 'hosts' | 'authority'> & { readonly key: string },
): Promise<void> {
  const { bucket } = layout.facts;
  const { hosts } = layout.spec;
  const authority = await readObjectText(
    aws,
    bucket,
    `${certificateAuthoritiesFolder(layout)}/kubernetes/certificate.pem`,
  );
  if (hosts === undefined || authority === undefined)
    throw new ZonewrightError(
      'Conflict',
      `Cannot write a join script for "${layout.zone}": its Kubernetes CA certificate is missing from the zone store`,
    );
  const { Body } = await aws.s3.send(new GetObjectCommand({ Bucket: bucket, Key: key }), {
    requestTimeout: 0,
  });
  const script = renderJoinScript({ ...given, config: machineConfig(layout, machine), hosts, authority });
  await mkdir(folder, { recursive: true, mode: 0o700 });
  await writeFile(join(folder, RECIPE_ARCHIVE_NAME), Body as Readable);
  await writeFile(join(folder, 'join'), script, { mode: 0o700 });
  await writeFile(
    join(folder, 'SHA256SUMS'),
    `${sha256Hex(script)}  join\n${given.archiveSha256}  ${RECIPE_ARCHIVE_NAME}\n`,
  );
}
