/** Runs Packer's amazon-ebs builder against the sandbox's AWS. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { SandboxState } from '../sandbox/state.ts';
import { obtainToolByName } from '../toolchain/index.ts';
import type { LaunchTarget } from './launch.ts';

export interface PackerBuild {
  readonly state: SandboxState;
  readonly target: LaunchTarget;
  /** Holds the template, and is Packer's home. */
  readonly folder: string;
  readonly imageName: string;
  /** The shell commands that customize the image. */
  readonly commands: string;
}

/** Like a bake, the build runs its commands from user data and powers off, so neither tool needs SSH. */
function templateOf({ state, target, imageName, commands }: PackerBuild): object {
  const builder = {
    type: 'amazon-ebs',
    region: state.region,
    custom_endpoint_ec2: state.awsEndpoint,
    skip_metadata_api_check: true,
    skip_credential_validation: true,
    source_ami: target.imageId,
    subnet_id: target.subnetId,
    instance_type: 't3.medium',
    ami_name: imageName,
    communicator: 'none',
    user_data: `#!/bin/sh\n${commands}\npoweroff\n`,
    disable_stop_instance: true,
    // With the default of 15 s, Packer's time would mostly be waiting for its next poll.
    aws_polling: { delay_seconds: 2, max_attempts: 90 },
  };
  return { builders: [builder] };
}

/** Starts a build in its own process group, which also holds Packer's plugin processes. */
export async function startPacker(build: PackerBuild): Promise<ChildProcess> {
  const { state, folder } = build;
  const template = join(folder, 'packer.json');
  writeFileSync(template, JSON.stringify(templateOf(build)));
  const env = {
    PATH: process.env['PATH'],
    HOME: folder,
    TMPDIR: folder,
    CHECKPOINT_DISABLE: '1',
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_ACCESS_KEY_ID: state.accessKeyId,
    AWS_SECRET_ACCESS_KEY: state.secretAccessKey,
  };
  const packer = await obtainToolByName('packer');
  return spawn(packer, ['build', '-color=false', template], {
    cwd: folder,
    env,
    detached: true,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
}

/** Packer's first message after it has seen its image available. */
const CLEAN_UP_BEGINS = 'Terminating the source AWS instance';

/**
 * @returns the `performance.now()` at which Packer had its image and began to clean up
 * @throws {Error} with Packer's output if the build fails
 */
export async function runPacker(build: PackerBuild): Promise<{ readonly imageReadyAt: number }> {
  const child = await startPacker(build);
  let output = '';
  let imageReadyAt: number | undefined;
  child.stdout?.on('data', (chunk: Buffer) => {
    output += chunk.toString();
    if (output.includes(CLEAN_UP_BEGINS)) imageReadyAt ??= performance.now();
  });
  await once(child, 'close');
  if (child.exitCode !== 0 || imageReadyAt === undefined)
    throw new Error(
      `packer build exited with ${child.exitCode}; expected 0 and "${CLEAN_UP_BEGINS}":\n${output}`,
    );
  return { imageReadyAt };
}
