/** Records what `control-plane up`, the control plane's machine, the zone proxy and a self-test store in the bucket. */
import { Readable } from 'node:stream';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { serverContextOf, storeSettings } from '../../clients/control-plane/settings.ts';
import { InstallationLock } from '../../clients/control-plane/state/lock.ts';
import { writeSealedDocument, type Bucket } from '../../connections/control-plane/sealed-objects.ts';
import { SELF_TEST_KEY, selfTestRecordSchema } from '../../clients/self-test/record.ts';
import { contextFromDocument } from '../../connections/contexts.ts';
import { createProxyCa } from '../../connections/zone-proxy-ca.ts';
import {
  CONTROL_PLANE_KEYS,
  installationSchema,
  machineReportSchema,
  serverSettingsSchema,
} from '../../domain/control-plane/installation.ts';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import { LOGIN_SETTINGS_KEY, loginSettingsOf } from '../../domain/users/login-settings.ts';
import { CALLER_ARN, memoryCloud } from './memory-cloud.ts';
import type { Recording } from './recording.ts';

const ADDRESS = '203.0.113.10';

/** Sealed objects are binary and have their data key in S3 metadata, so their sample is JSON with both. */
type SealedObjects = Record<string, { base64: string; Metadata: object }>;

/** A bucket that reads and writes `objects`. */
export function bucketOfSealedObjects(bucket: string, objects: SealedObjects): Bucket {
  const send = async (command) => {
    const { Key, Body, Metadata } = command.input;
    if (command instanceof PutObjectCommand) objects[Key] = { base64: Body.toString('base64'), Metadata };
    return { ...objects[Key], Body: Readable.from([Buffer.from(objects[Key].base64, 'base64')]) };
  };
  return { bucket, aws: { s3: { send }, kms: memoryCloud().clients.kms } };
}

export async function installControlPlane(recording: Recording): Promise<void> {
  const { cloud, bucket, manifest } = recording;
  const document = {
    temporal: { address: '127.0.0.1:7233', namespace: 'default' },
    aws: { region: manifest.spec.region },
    store: { bucket },
    environment: { name: 'dev', domain: manifest.spec.environment.domain },
    people: { alice: { aws: CALLER_ARN, may: 'cluster-admin' } },
  };
  const context = contextFromDocument('dev', document, 'the sample');
  const ca = createProxyCa();
  const settings = await sealDocuments(recording, context, ca);
  const wanted = { release: ZONEWRIGHT_VERSION, imageId: 'ami-1', instanceType: 't3.medium', settings };
  const installation = installationSchema.parse({
    format: 1,
    id: 'control-plane.0a1b2c3d',
    environment: 'dev',
    unfinished: 'update',
    wanted,
    lastHealthy: { ...wanted, instanceType: 't3.small' },
    availabilityZone: 'us-east-1a',
    instanceProfile: 'zonewright-control-plane',
    machineNumber: 2,
    volumeNumber: 1,
    adoptedVolume: 1,
    resources: { vpc: 'vpc-1' },
    address: ADDRESS,
  });
  cloud.put(CONTROL_PLANE_KEYS.installation, JSON.stringify(installation));
  const proxy = { address: `${ADDRESS}:7234`, authority: ca.certificatePem };
  cloud.put(LOGIN_SETTINGS_KEY, JSON.stringify(loginSettingsOf(context, `${ADDRESS}:7235`, proxy)));
  await abandonLock(recording);
}

/** Writes the settings and the report, both sealed and in plain text. Returns the id of the settings. */
async function sealDocuments({ bucket, manifest, write }: Recording, context, ca): Promise<string> {
  const objects = {};
  const store = bucketOfSealedObjects(bucket, objects);
  const settings = serverSettingsSchema.parse({
    format: 1,
    ...serverContextOf({ context, caller: { arn: CALLER_ARN, accountId: '123456789012' } }, false),
    namespace: 'default',
    ca,
    files: { 'serve.env': 'TZ=UTC\n' },
  });
  const id = await storeSettings(store, settings);
  const report = machineReportSchema.parse({
    format: 1,
    at: manifest.updatedAt,
    machineNumber: 2,
    settings: id,
    problems: [],
    restarts: 0,
    databaseCopiedAt: manifest.updatedAt,
    log: ['ready'],
  });
  await writeSealedDocument(store, CONTROL_PLANE_KEYS.report, report);
  await write('sealed-objects.json', objects);
  await write('decrypted/settings.json', settings);
  await write('decrypted/report.json', report);
  return id;
}

/** Leaves the lock as a killed command does. */
async function abandonLock({ cloud, bucket }: Recording): Promise<void> {
  const lock = new InstallationLock({ aws: cloud.clients, bucket }, "alice's update");
  await lock.acquire(() => undefined);
  const { text } = cloud.objects.get(CONTROL_PLANE_KEYS.lock);
  await lock.release();
  cloud.put(CONTROL_PLANE_KEYS.lock, text);
}

export async function beginSelfTest({ cloud, manifest }: Recording): Promise<void> {
  const record = { zone: 'zone15', bakeId: '0'.repeat(32), expiresAt: manifest.updatedAt };
  cloud.put(SELF_TEST_KEY, JSON.stringify({ format: 1, ...selfTestRecordSchema.parse(record) }));
}
