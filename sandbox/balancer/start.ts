import { spawn } from 'node:child_process';
import { modulePath } from '../../bin/installation.ts';
import type { LoadBalancerNodeStarter, TargetState } from './model.ts';

/** Starts a load balancer process in its interface's network namespace, where routes and security groups apply. */
export const startBalancer: LoadBalancerNodeStarter = (namespace) => {
  const command = [`--net=${namespace}`, process.execPath, modulePath('sandbox/balancer/node.ts')];
  const child = spawn('nsenter', command, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
  let states: Readonly<Record<string, TargetState>> = {};
  child.on('message', (reported: typeof states) => (states = reported));
  child.on('error', (error) => console.error('Cannot run a load balancer', error));
  return {
    serve: (ports) => void child.send(ports),
    stateOf: (target) => states[target] ?? 'initial',
    close: () => void child.kill('SIGKILL'),
  };
};
