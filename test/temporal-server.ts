/** Starts Temporal's development server for a test, also on a slow or busy computer. */
import { TestWorkflowEnvironment, type LocalTestWorkflowEnvironmentOptions } from '@temporalio/testing';
import { findFreeLocalPort } from '../connections/free-port.ts';
import { obtainToolByName } from '../toolchain/index.ts';
import { deadlineMs } from './waiting.ts';

type Options = Required<LocalTestWorkflowEnvironmentOptions>;

export async function startTemporal(
  settings: Options['server'] = {},
  plugins: Options['plugins'] = [],
): Promise<TestWorkflowEnvironment> {
  return startEphemeralServer(await obtainToolByName('temporal'), (server) =>
    TestWorkflowEnvironment.createLocal({ server: { ...server, ...settings }, plugins }),
  );
}

/** Tries three times, because another test can take one of the server's internal ports before the server listens on it. */
export async function startEphemeralServer(
  path: string,
  create: (server: Options['server']) => Promise<TestWorkflowEnvironment>,
): Promise<TestWorkflowEnvironment> {
  const executable = { type: 'existing-path', path } as const;
  for (let attempt = 1; ; attempt++) {
    try {
      // The SDK's default is five seconds.
      return await create({ executable, port: await findFreeLocalPort(), startupTimeout: deadlineMs(30) });
    } catch (error) {
      if (attempt === 3) throw error;
    }
  }
}
