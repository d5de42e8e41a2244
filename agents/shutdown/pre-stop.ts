/** https://kubernetes.io/docs/concepts/containers/container-lifecycle-hooks/ */
import { once } from 'node:events';
import { get as httpGet } from 'node:http';
import { get as httpsGet } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { z } from 'zod';
import type { ContainerRuntime, RunningContainer } from './container-runtime.ts';

const requestSchema = z.object({
  scheme: z.string().optional(),
  host: z.string().optional(),
  port: z.union([z.number(), z.string()]),
  path: z.string().default('/'),
  httpHeaders: z.array(z.object({ name: z.string(), value: z.string() })).default([]),
});
const hookSchema = z.object({
  exec: z.object({ command: z.array(z.string()) }).optional(),
  httpGet: requestSchema.optional(),
  sleep: z.object({ seconds: z.number() }).optional(),
});
const portsSchema = z.array(z.object({ name: z.string().optional(), containerPort: z.number() }));

export interface HookOptions {
  readonly runtime: ContainerRuntime;
  readonly nodeIp: string;
}

/** Runs a container's `preStop` hook, if it has one, for at most `seconds`. @throws {Error} if the hook fails */
export async function runPreStopHook(
  { runtime, nodeIp }: HookOptions,
  { id, sandboxId, annotations }: RunningContainer,
  seconds: number,
): Promise<void> {
  const hook = hookSchema.parse(JSON.parse(annotations['io.kubernetes.container.preStopHandler'] ?? '{}'));
  if (hook.sleep) await sleep(Math.min(hook.sleep.seconds, seconds) * 1_000);
  if (hook.exec) {
    const code = await runtime.exec(id, hook.exec.command, seconds);
    if (code !== 0) throw new Error(`the command exited with ${code}`);
  }
  if (hook.httpGet) {
    const ports = portsSchema.parse(JSON.parse(annotations['io.kubernetes.container.ports'] ?? '[]'));
    const { host, port } = hook.httpGet;
    const target = {
      host: host || (await runtime.podIp(sandboxId)) || nodeIp,
      port: ports.find(({ name }) => name === port)?.containerPort ?? Number(port),
    };
    await sendRequest({ ...hook.httpGet, ...target }, seconds);
  }
}

async function sendRequest(
  { scheme, host, port, path, httpHeaders }: z.output<typeof requestSchema>,
  seconds: number,
): Promise<void> {
  const request = (scheme === 'HTTPS' ? httpsGet : httpGet)({
    host,
    port,
    path: path.startsWith('/') ? path : `/${path}`,
    headers: Object.fromEntries(httpHeaders.map(({ name, value }) => [name, value])),
    signal: AbortSignal.timeout(seconds * 1_000),
    agent: false,
    // The kubelet does not verify a pod's certificate either.
    rejectUnauthorized: false,
  });
  await once(request, 'response');
  request.on('error', () => undefined).destroy();
}
