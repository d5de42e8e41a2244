import { defaultProvider } from '@aws-sdk/credential-provider-node';

/**
 * The AWS SDK's usual credentials, for the programs on a machine. The SDK gives the instance metadata service one second
 * to answer, which a busy machine exceeds.
 */
export const machineCredentials = (): ReturnType<typeof defaultProvider> =>
  defaultProvider({ timeout: 10_000 });
