/** The program that systemd runs on the control plane's machine. */
import { readFileSync } from 'node:fs';
import { KMSClient } from '@aws-sdk/client-kms';
import { S3Client } from '@aws-sdk/client-s3';
import { awsClientConfig } from '../../../connections/aws.ts';
import { MACHINE_FILE, type MachineFile } from '../../../domain/control-plane/machine.ts';
import { waitForShutdownSignal } from '../../shutdown-signal.ts';
import { AWS_ENDPOINT } from './serve-process.ts';
import { Supervisor } from './supervisor.ts';

const { region, bucket, machineNumber } = JSON.parse(readFileSync(MACHINE_FILE, 'utf8')) as MachineFile;
const config = awsClientConfig({ aws: { region, ...AWS_ENDPOINT } });
const aws = {
  s3: new S3Client({ ...config, forcePathStyle: config.endpoint !== undefined }),
  kms: new KMSClient(config),
};
const stopping = new AbortController();
void waitForShutdownSignal().then(() => stopping.abort());
await new Supervisor({ aws, bucket }, machineNumber).run(stopping.signal);
