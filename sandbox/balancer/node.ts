/**
 * A process that acts as a network load balancer node. Like an NLB, it never retries another target, and it uses all
 * targets if none is healthy: https://docs.aws.amazon.com/elasticloadbalancing/latest/network/target-group-health-checks.html
 */
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { pipeline } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import type { BalancerListener, TargetState } from './model.ts';

const CHECK_MS = 4_000;
const servers = new Map<number, Server>();
/** Keyed by `address:port`. */
const targets = new Map<
  string,
  { readonly host: string; readonly port: number; readonly targetPort: number; state: TargetState }
>();

process.on('disconnect', () => process.exit());
process.on('message', (ports: readonly BalancerListener[]) => {
  for (const [port, server] of servers) {
    if (ports.some((one) => one.port === port)) continue;
    server.close();
    servers.delete(port);
  }
  for (const [name, { host, port }] of targets)
    if (!ports.some((one) => one.port === port && one.targets.includes(host))) targets.delete(name);
  for (const one of ports) {
    if (!servers.has(one.port))
      servers.set(one.port, createServer({ allowHalfOpen: true }, forward).listen(one.port, '0.0.0.0'));
    for (const host of one.targets) if (!targets.has(`${host}:${one.port}`)) void keepChecking(host, one);
  }
  reportStates();
});

function reportStates(): void {
  process.send?.(Object.fromEntries([...targets].map(([name, { state }]) => [name, state])));
}

function forward(client: Socket): void {
  const all = [...targets.values()].filter(({ port }) => port === client.localPort);
  const healthy = all.filter(({ state }) => state === 'healthy');
  const choices = healthy.length > 0 ? healthy : all;
  if (choices.length === 0) return void client.resetAndDestroy();
  const { host, targetPort: port } = choices[randomInt(choices.length)]!;
  const target = connect({ host, port, allowHalfOpen: true });
  pipeline(client, target, client, () => undefined);
}

async function keepChecking(host: string, checked: BalancerListener): Promise<void> {
  const { port, targetPort, intervalSeconds, threshold } = checked;
  const [name, target] = [`${host}:${port}`, { host, port, targetPort, state: 'initial' as TargetState }];
  targets.set(name, target);
  for (let mismatches = 0; targets.get(name) === target;) {
    const next = sleep(intervalSeconds * 1_000);
    const observed = (await isHealthy(host, checked).catch(() => false)) ? 'healthy' : 'unhealthy';
    mismatches = observed === target.state ? 0 : mismatches + 1;
    if (mismatches >= threshold || (target.state === 'initial' && observed === 'healthy'))
      [target.state, mismatches] = [observed, 0];
    reportStates();
    await next;
  }
}

async function isHealthy(
  host: string,
  { targetPort: port, healthPath: path }: BalancerListener,
): Promise<boolean> {
  const signal = AbortSignal.timeout(CHECK_MS);
  const probe =
    path === undefined
      ? connect({ host, port, signal })
      : get({ host, port, path, signal, agent: false, rejectUnauthorized: false });
  const [response] = (await once(probe, path === undefined ? 'connect' : 'response')) as [IncomingMessage?];
  probe.destroy();
  return (response?.statusCode ?? 200) < 400;
}
