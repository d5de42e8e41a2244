/** Runs part of a benchmark in a separate network namespace, where kube-proxy can change the packet filter safely. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';

/** Pod ranges. Inside the namespace, every address in them is local. */
export const POD_RANGES = ['10.64.0.0/16', '10.65.0.0/16'] as const;

/** The default route uses the loopback device, so that kube-proxy's rules see packets to Service addresses. */
const SET_UP = [
  'ip link set lo up',
  'ip address add 10.90.0.1/32 dev lo',
  'ip route add default dev lo src 10.90.0.1',
  ...POD_RANGES.map((range) => `ip route add local ${range} dev lo`),
].join(' && ');

/** The arguments of `unshare`. The PID namespace ensures that all child processes die with the command. */
export const ownNetworkArguments = (command: readonly string[]): string[] => [
  '--net',
  '--pid',
  '--fork',
  '--kill-child',
  '--mount-proc',
  'sh',
  '-c',
  `${SET_UP} && "$0" "$@"`,
  ...command,
];

/**
 * @param file a module that sends progress lines over IPC, and finally a result object
 * @param task passed to the module as a JSON argument
 * @throws {Error} if the module exits without sending a result
 */
export async function inOwnNetwork<T extends object>(
  file: string,
  task: unknown,
  say: (line: string) => void,
): Promise<T> {
  const command = [process.execPath, file, JSON.stringify(task)];
  const child = spawn('unshare', ownNetworkArguments(command), {
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
  let result: T | undefined;
  child.on('message', (message: string | T) => {
    if (typeof message === 'string') say(message);
    else result = message;
  });
  // unshare ignores other signals while its child runs.
  const end = () => child.kill('SIGKILL');
  process.once('exit', end);
  const [code, signal] = (await once(child, 'exit')) as [number | null, string | null];
  process.off('exit', end);
  if (result === undefined) throw new Error(`Cannot measure: "${file}" ended with ${code ?? signal}`);
  return result;
}
