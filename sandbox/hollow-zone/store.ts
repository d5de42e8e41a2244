/** Records a hollow zone in the zone store, in place of the CreateZone operation, which needs machines. */
import type { S3Client } from '@aws-sdk/client-s3';
import { putObject } from '../../activities/cloud/store/objects.ts';
import { zoneStoreKeysOfMachine } from '../../domain/machine-config.ts';
import { resolveOutputs } from '../../domain/plan.ts';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import { zoneFactsSchema } from '../../domain/zone/layout/facts.ts';
import { planZone } from '../../domain/plans/zone/create.ts';
import { zoneSpecSchema, type ZoneSpec } from '../../domain/zone/spec/spec.ts';
import {
  manifestKey,
  newManifest,
  withManifestEntry,
  withZoneState,
  type ZoneManifest,
} from '../../domain/zone/state/zone-manifest.ts';
import { instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { SANDBOX_ENVIRONMENT } from '../settings.ts';
import type { SandboxState } from '../state.ts';
import { INSTANCE_IDS } from './zone.ts';

const IMAGE_ID = 'ami-00000000000000000';
/** Stands for the id of each AWS resource that a machine refers to. */
const PLACEHOLDER = 'simulated';
/** The resources that operations on services and backups look for. */
const RECORDED_KINDS: readonly string[] = ['instance', 'machine-certificates', 'node', 'node-admission'];

function hollowZoneSpec(): ZoneSpec {
  const { name, domain, region, kubernetesVersion: version } = SANDBOX_ENVIRONMENT;
  const machine = { instanceType: 't3.medium' };
  return zoneSpecSchema.parse({
    environment: { name, domain, index: 0 },
    zone: 3,
    region,
    availabilityZones: ['a', 'b', 'c'].map((letter) => region + letter),
    image: { id: IMAGE_ID },
    // Encryption and hardening need keys that KMS seals.
    kubernetes: {
      version,
      podCidr: '10.64.0.0/16',
      serviceCidr: '10.96.0.0/16',
      encryptSecrets: false,
      hardened: false,
    },
    border: machine,
    director: machine,
    workers: [{ ...machine, count: 2 }],
  });
}

function hollowZoneManifest({
  accountId,
  bucket,
  temporalAddress: address,
  namespace,
  startedAt,
}: SandboxState): ZoneManifest {
  const spec = hollowZoneSpec();
  const facts = zoneFactsSchema.parse({
    accountId,
    bucket,
    imageId: IMAGE_ID,
    temporal: { address, namespace },
  });
  const plan = planZone(spec, facts, nodeUserData);
  const ids = new Map<string, string>(
    Object.entries(INSTANCE_IDS).map(([machine, id]) => [instanceStep(machine), id]),
  );
  const outputs = {
    arn: PLACEHOLDER,
    profileName: PLACEHOLDER,
    privateIp: '127.0.0.1',
    publicIp: '127.0.0.1',
  };
  const refOf = (step: string) => ({ ...outputs, id: ids.get(step) ?? PLACEHOLDER });
  const refs = new Map(plan.steps.map(({ step }) => [step, refOf(step)]));
  let manifest = newManifest(plan, spec, startedAt, facts);
  for (const { step, kind, name, plan: planned } of plan.steps) {
    if (!RECORDED_KINDS.includes(kind)) continue;
    const owner = {
      environment: plan.environment,
      zone: plan.zone,
      operation: PLACEHOLDER,
      step,
      incarnation: 1,
      name,
    };
    manifest = withManifestEntry(
      manifest,
      { step, kind, owner, plan: resolveOutputs(planned, refs), ref: refOf(step) },
      startedAt,
    );
  }
  return withZoneState(manifest, 'active', startedAt);
}

/** Writes the zone's manifest, and the reports in which machines state their release. Returns the zone's name. */
export async function recordHollowZone(s3: S3Client, state: SandboxState): Promise<string> {
  const put = (key: string, document: object): Promise<unknown> =>
    putObject(s3, { bucket: state.bucket, key }, JSON.stringify(document), undefined, {
      signal: AbortSignal.timeout(60_000),
    });
  for (const id of Object.values(INSTANCE_IDS))
    await put(zoneStoreKeysOfMachine(`${PLACEHOLDER}:${id}`).phase, {
      software: { release: ZONEWRIGHT_VERSION, agents: [] },
    });
  const manifest = hollowZoneManifest(state);
  await put(manifestKey(manifest.zone), manifest);
  return manifest.zone;
}
