/**
 * Keeps the caller's `AWS_*` variables away from tests. The test runner calls `resetAwsEnvironment`, and the shared
 * fixtures import this module so that a plain `node --test FILE` behaves the same.
 */

/** Removes every `AWS_*` variable, and stops the SDK from asking a real metadata service for credentials. */
export function resetAwsEnvironment(env: NodeJS.ProcessEnv = process.env): void {
  for (const name of Object.keys(env)) if (name.startsWith('AWS_')) delete env[name];
  env['AWS_EC2_METADATA_DISABLED'] = 'true';
}

// Every Temporal server would otherwise ask version-info.temporal.io for a newer version when it starts.
process.env['TEMPORAL_VERSION_CHECK_DISABLED'] = '1';

// Child processes of tests import fixtures too, and must keep the variables that the test gave them.
if (process.argv[1]?.endsWith('.test.ts')) resetAwsEnvironment();
