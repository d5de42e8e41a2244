/** Starts and follows operations in the sandbox with Temporal's own CLI. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Explanation } from '../../domain/explain.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { sandbox, until } from './cli.ts';

/** Runs `temporal workflow <args>` and parses its output. */
export async function temporalWorkflow<T>(...args: string[]): Promise<T> {
  const { temporalAddress, namespace } = sandbox();
  const all = [
    'workflow',
    ...args,
    '--address',
    temporalAddress,
    '--namespace',
    namespace,
    '--output',
    'json',
  ];
  const { stdout } = await promisify(execFile)(await obtainToolByName('temporal'), all, { timeout: 300_000 });
  return (stdout.trimStart().startsWith('{') ? JSON.parse(stdout) : undefined) as T;
}

/** Starts an operation from a hand-written input, and returns its random workflow id. */
export async function startByHand(type: string, input: object): Promise<string> {
  const args = ['--type', type, '--task-queue', 'zonewright', '--input', JSON.stringify(input)];
  return (await temporalWorkflow<{ workflowId: string }>('start', ...args)).workflowId;
}

export const resultOf = async <T>(id: string): Promise<T> =>
  (await temporalWorkflow<{ result: T }>('result', '--workflow-id', id)).result;

/** Waits until the operation asks for approval, and returns the plan that it shows. */
export const planToApprove = (id: string): Promise<string> =>
  until(`${id} to show its plan`, 60, async () => {
    const args = ['--workflow-id', id, '--name', 'explain'];
    const [status] = (await temporalWorkflow<{ queryResult: Explanation[] }>('query', ...args)).queryResult;
    // This throws the operation's failure, which `until` reports.
    if (status?.state === 'failed') await resultOf(id);
    return status?.plan;
  });
