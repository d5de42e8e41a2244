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
import { acceptsConnections } from '../../connections/tcp.ts';
import type { BalancerListener, TargetState } from './model.ts';

const CHECK_MS = 4_000;
const servers = new Map<number, Server>();
/** Keyed by `address:port`. */
const targets = new Map<string, Target>();
let listeners: readonly BalancerListener[] = [];

interface Target {
  readonly host: string;
  readonly port: number;
  readonly targetPort: number;
  state: TargetState;
  /** True while the target is unhealthy and did not accept the connection of its latest TCP health check. */
  isDown: boolean;
}

process.on('disconnect', () => process.exit());
process.on('message', (ports: readonly BalancerListener[]) => {
  listeners = ports;
  for (const [name, { host, port }] of targets)
    if (!ports.some((one) => one.port === port && one.targets.includes(host))) targets.delete(name);
  for (const one of ports)
    for (const host of one.targets) if (!targets.has(`${host}:${one.port}`)) void keepChecking(host, one);
  updateServers();
  reportStates();
});

const targetsOf = (listener: number | undefined): Target[] =>
  [...targets.values()].filter(({ port }) => port === listener);

/**
 * An NLB passes the TCP handshake on to a target, so a client cannot connect if all targets are down. This process
 * completes the handshake itself, and must stop listening for a Route 53 health check to fail in that case.
 */
function updateServers(): void {
  const open = listeners
    .map(({ port }) => port)
    .filter((port) => targetsOf(port).some(({ isDown }) => !isDown));
  for (const [port, server] of servers) {
    if (open.includes(port)) continue;
    server.close();
    servers.delete(port);
  }
  for (const port of open.filter((one) => !servers.has(one)))
    servers.set(port, createServer({ allowHalfOpen: true }, forward).listen(port, '0.0.0.0'));
}

function reportStates(): void {
  process.send?.(Object.fromEntries([...targets].map(([name, { state }]) => [name, state])));
}

function forward(client: Socket): void {
  const all = targetsOf(client.localPort);
  const healthy = all.filter(({ state }) => state === 'healthy');
  const choices = healthy.length > 0 ? healthy : all;
  if (choices.length === 0) return void client.resetAndDestroy();
  const { host, targetPort: port } = choices[randomInt(choices.length)]!;
  const target = connect({ host, port, allowHalfOpen: true });
  pipeline(client, target, client, () => undefined);
}

async function keepChecking(host: string, checked: BalancerListener): Promise<void> {
  const { port, targetPort, intervalSeconds, threshold } = checked;
  const name = `${host}:${port}`;
  const target: Target = { host, port, targetPort, state: 'initial', isDown: false };
  targets.set(name, target);
  for (let mismatches = 0; targets.get(name) === target;) {
    const next = sleep(intervalSeconds * 1_000);
    const observed = (await isHealthy(host, checked).catch(() => false)) ? 'healthy' : 'unhealthy';
    mismatches = observed === target.state ? 0 : mismatches + 1;
    if (mismatches >= threshold || (target.state === 'initial' && observed === 'healthy'))
      [target.state, mismatches] = [observed, 0];
    target.isDown =
      checked.healthPath === undefined && observed === 'unhealthy' && target.state === 'unhealthy';
    updateServers();
    reportStates();
    await next;
  }
}

async function isHealthy(
  host: string,
  { targetPort: port, healthPath: path }: BalancerListener,
): Promise<boolean> {
  if (path === undefined) return acceptsConnections({ host, port }, CHECK_MS);
  const signal = AbortSignal.timeout(CHECK_MS);
  const request = get({ host, port, path, signal, agent: false, rejectUnauthorized: false });
  const [{ statusCode = 0 }] = (await once(request, 'response')) as [IncomingMessage];
  request.destroy();
  return statusCode < 400;
}
