/** How the programs on the control plane's machine reach AWS. */
import { readFileSync } from 'node:fs';
import { KMSClient } from '@aws-sdk/client-kms';
import { MACHINE_FILE, type MachineFile } from '../../../domain/control-plane/machine.ts';
import type { Bucket } from '../../../connections/control-plane/sealed-objects.ts';
import { AWS_ENDPOINT } from './serve-process.ts';
import { awsClientConfig } from '../../../connections/aws.ts';
import { createS3Client } from '../../../connections/backups/s3-client.ts';

export const machine = JSON.parse(readFileSync(MACHINE_FILE, 'utf8')) as MachineFile;

export const clientConfig = awsClientConfig({ aws: { region: machine.region, ...AWS_ENDPOINT } });

export const store: Bucket = {
  bucket: machine.bucket,
  aws: {
    s3: createS3Client(clientConfig),
    kms: new KMSClient(clientConfig),
  },
};
