import { readFileSync } from 'node:fs';
import { request } from 'node:https';
import {
  AppsV1Api,
  AutoscalingV2Api,
  CoordinationV1Api,
  CoreV1Api,
  createConfiguration,
  PatchStrategy,
  PolicyV1Api,
  ServerConfiguration,
  type RequestContext,
} from '@kubernetes/client-node';
import { Agent, fetch } from 'undici';
import { mayChange } from '../mutation-guard.ts';

/** How the zone worker reaches the zone's API server: with its machine's own certificate. */
export interface KubernetesAccess {
  /** `https://<address>:6443` */
  readonly server: string;
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

/** The parts of the API that activities use, tied to one call's signal. */
export function connectKubernetes(access: KubernetesAccess, signal: AbortSignal) {
  const configuration = createConfiguration({
    baseServer: new ServerConfiguration(access.server, {}),
    promiseMiddleware: [
      {
        pre: async (context: RequestContext) => {
          context.setSignal(signal);
          context.setDispatcher(connectionsTo(access));
          const method = context.getHttpMethod().toString();
          if (method === 'PATCH') context.setHeaderParam('Content-Type', PatchStrategy.MergePatch);
          if (method !== 'GET') await mayChange(`${method} ${new URL(context.getUrl()).pathname}`);
          return context;
        },
        post: async (context) => context,
      },
    ],
  });
  return {
    core: new CoreV1Api(configuration),
    coordination: new CoordinationV1Api(configuration),
    apps: new AppsV1Api(configuration),
    policy: new PolicyV1Api(configuration),
    autoscaling: new AutoscalingV2Api(configuration),
  };
}

/** What changes is told without what it has become: whoever hears of it looks. */
const NAMES_ONLY = 'application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1';

/** Calls `onChange` whenever an object of a list changes, and once that is heard of; until the server ends it. */
export async function watchList(
  access: KubernetesAccess,
  path: string,
  signal: AbortSignal,
  onChange: () => void,
): Promise<void> {
  const url = new URL(path, access.server);
  url.searchParams.set('watch', '1');
  const answer = await fetch(url, {
    signal,
    dispatcher: connectionsTo(access),
    headers: { accept: NAMES_ONLY },
  });
  if (!answer.ok || answer.body === null) throw new Error(`Cannot watch ${path}: ${answer.status}`);
  onChange();
  for await (const _ of answer.body) onChange();
}

export interface PlainAnswer {
  readonly status: number;
  readonly body: string;
}

/** A plain GET with the same certificate, for paths that are no objects: `/readyz?verbose`. */
export function getPath(access: KubernetesAccess, path: string, signal: AbortSignal): Promise<PlainAnswer> {
  const options = {
    ca: readFileSync(access.caFile),
    cert: readFileSync(access.certFile),
    key: readFileSync(access.keyFile),
    agent: false as const,
    signal,
    timeout: 10_000,
  };
  return new Promise((resolve, reject) => {
    const call = request(new URL(path, access.server), options, (answer) => {
      const parts: Buffer[] = [];
      answer.on('data', (part: Buffer) => parts.push(part));
      answer.on('end', () =>
        resolve({ status: answer.statusCode ?? 0, body: Buffer.concat(parts).toString('utf8') }),
      );
      answer.on('error', reject);
    });
    call.on('timeout', () =>
      call.destroy(Object.assign(new Error('no answer in 10 s'), { code: 'ETIMEDOUT' })),
    );
    call.on('error', reject);
    call.end();
  });
}

// Connections to API servers, kept between questions: a handshake takes longer than most answers.

/** A server that says nothing for so long is not there; what it streams may be silent for longer. */
const ANSWER_MS = 15_000;

type Access = Readonly<Record<'server' | 'caFile' | 'certFile' | 'keyFile', string>>;

interface Kept {
  readonly agent: Agent;
  /** Who asks. */
  readonly as: string;
}
const kept = new Map<string, Kept>();

/** Files are read anew each time, so that a renewed certificate needs no restart: from then on it is who asks. */
export function connectionsTo({ server, caFile, certFile, keyFile }: Access): Agent {
  const [ca, cert, key] = [readFileSync(caFile), readFileSync(certFile), readFileSync(keyFile)];
  const as = `${cert.toString()}${ca.toString()}`;
  const name = `${server} ${certFile}`;
  const known = kept.get(name);
  if (known?.as === as) return known.agent;
  const agent = new Agent({ connect: { ca, cert, key }, headersTimeout: ANSWER_MS });
  kept.set(name, { agent, as });
  return agent;
}
