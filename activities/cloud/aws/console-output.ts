import { GetConsoleOutputCommand, type EC2Client } from '@aws-sdk/client-ec2';
import { cloudErrorCode, undefinedIfNotFound } from './errors.ts';

/** Returns the last 64 KiB of an instance's console output, or an empty text if EC2 has none. */
export async function readConsoleOutput(
  ec2: EC2Client,
  instanceId: string,
  signal: AbortSignal,
): Promise<string> {
  const getOutput = (Latest: boolean) =>
    ec2.send(new GetConsoleOutputCommand({ InstanceId: instanceId, ...(Latest ? { Latest } : {}) }), {
      abortSignal: signal,
    });
  const answer = await undefinedIfNotFound(
    // Only newer instance types support fetching the latest output.
    getOutput(true).catch((error: unknown) => {
      if (cloudErrorCode(error) !== 'UnsupportedOperation') throw error;
      return getOutput(false);
    }),
  );
  return Buffer.from(answer?.Output ?? '', 'base64').toString('utf8');
}
