/** The proxy's HTTP server. Authenticates and authorizes each request, runs the rules, responds and logs the call. */
import { randomUUID } from 'node:crypto';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { affectsOnlyUnbootedInstances } from '../ec2/hollow.ts';
import type { Authorizer } from '../iam/access.ts';
import type { Identities } from '../iam/identity.ts';
import { parseSignature, sha256 } from '../iam/signature.ts';
import { handleS3Request, type S3ProxyDependencies, readPublicObject } from '../s3/proxy.ts';
import { redactedParameters, type CallLog } from './call-log.ts';
import {
  middlewareHandlesAwsCall,
  AwsError,
  throwIfDryRun,
  isReadOnlyAction,
  type AwsResponse,
  type AwsCall,
  type CallerIdentity,
  type NextHandler,
  type AwsBehaviorMiddleware,
} from './call.ts';
import { runWithFaults } from './fault-injection.ts';
import type { Faults } from './faults.ts';
import {
  toLogEntry,
  readMessageBody,
  parseAwsCall,
  sendError,
  sendResponse,
  type RequestState,
} from './forwarding.ts';
import type { EventualConsistencySimulator } from './stale-reads.ts';
import type { SimulatedAccount } from './world.ts';
import type { XmlObject } from './xml.ts';
import { authorizeWebIdentity } from '../iam/web-identity.ts';
import { assumeRole } from '../rules/sts.ts';

/** The identity of the proxy's own reads. */
const INTERNAL: CallerIdentity = { kind: 'admin', arn: 'internal', userId: 'internal' };

export interface AwsProxyDependencies {
  readonly world: SimulatedAccount;
  readonly identities: Identities;
  readonly access: Authorizer;
  readonly faults: Faults;
  readonly stale: EventualConsistencySimulator;
  readonly log: CallLog;
  readonly s3: S3ProxyDependencies;
  readonly rules: readonly AwsBehaviorMiddleware[];
  /** Handles requests to the sandbox's control API, under `/_sandbox/`. */
  readonly control: (request: IncomingMessage, response: ServerResponse) => Promise<void>;
}

export class AwsProxyServer {
  readonly #parts: AwsProxyDependencies;
  readonly #servers: Server[] = [];

  constructor(parts: AwsProxyDependencies) {
    this.#parts = parts;
  }

  /** Starts listening and returns the bound port. */
  listen(host: string, port: number): Promise<number> {
    const server = createServer((request, response) => void this.#handle(request, response));
    // Large uploads must not time out.
    server.requestTimeout = 0;
    server.keepAliveTimeout = 65_000;
    this.#servers.push(server);
    return new Promise((resolve, reject) => {
      server.once('error', reject);
      server.listen(port, host, () => {
        const address = server.address();
        resolve(typeof address === 'object' && address !== null ? address.port : port);
      });
    });
  }

  /** Runs a read-only call as the administrator, with the proxy's corrections applied. For internal use. */
  async read(
    service: string,
    action: string,
    params: Readonly<Record<string, string>> = {},
  ): Promise<XmlObject> {
    const call = {
      id: 'internal',
      service,
      action,
      method: 'POST',
      path: '/',
      query: new URLSearchParams(),
      headers: { 'content-type': 'application/x-www-form-urlencoded; charset=utf-8' },
      body: Buffer.alloc(0),
      identity: INTERNAL,
      params: new URLSearchParams({ Action: action, Version: '2016-11-15', ...params }),
    };
    return (await this.#chain(call)(call)).document?.fields ?? {};
  }

  async close(): Promise<void> {
    for (const server of this.#servers) {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    }
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const url = request.url ?? '/';
    const cut = url.indexOf('?');
    const path = cut === -1 ? url : url.slice(0, cut);
    if (path.startsWith('/_sandbox')) return this.#parts.control(request, response);
    const query = new URLSearchParams(cut === -1 ? '' : url.slice(cut + 1).replaceAll('+', '%2B'));
    const state: RequestState = {
      id: randomUUID(),
      path,
      query,
      startedAt: Date.now(),
      service: '',
      action: '',
      status: 0,
      fault: undefined,
    };
    try {
      await this.#respond(state, request, response);
    } catch (error) {
      sendError(state, error, response);
    }
    this.#parts.log.add(toLogEntry(state));
  }

  async #respond(state: RequestState, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const claim = parseSignature(request.headers, state.query);
    if (claim === undefined) return this.#respondUnsigned(state, request, response);
    state.service = claim.service;
    if (claim.service === 's3') return handleS3Request(this.#parts.s3, state, claim, request, response);
    const body = await readMessageBody(request);
    const call = parseAwsCall(state, claim, request, body);
    state.action = call.action;
    if (this.#parts.log.hasParameters) state.parameters = redactedParameters(call.params);
    const identity = this.#parts.identities.verify(claim, {
      method: call.method,
      path: state.path,
      query: state.query,
      headers: request.headers,
      payloadHash: sha256(body),
    });
    state.identity = identity;
    const effects = this.#parts.faults.match(call.service, call.action, (name) =>
      name === 'path' ? call.path : name === 'body' ? body.toString() : (call.params.get(name) ?? undefined),
    );
    state.fault = effects[0]?.kind;
    const answer = await runWithFaults({
      service: call.service,
      effects,
      socket: request.socket,
      detach: async () => undefined,
      work: async () => {
        const identified = { ...call, identity };
        const result = await this.#perform(identified);
        for (const each of effects) {
          if (each.kind === 'stale-reads') this.#parts.stale.hide(identified, result, each.seconds);
        }
        return result;
      },
      discard: async () => undefined,
    });
    state.status = answer.status;
    sendResponse(answer, call, response);
  }

  /** AssumeRoleWithWebIdentity is the only call that needs no signature. */
  async #respondUnsigned(
    state: RequestState,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    const isForm = request.method === 'POST' && state.path === '/';
    const params = isForm ? new URLSearchParams(String(await readMessageBody(request))) : state.query;
    const action = params.get('Action');
    if (action !== 'AssumeRoleWithWebIdentity') {
      state.service = state.path.length > 1 ? 's3' : 'ec2';
      const code = state.service === 's3' ? 'AccessDenied' : 'MissingAuthenticationToken';
      throw new AwsError(code, 'Request is missing Authentication Token', 403);
    }
    state.service = 'sts';
    state.action = action;
    const { world, s3 } = this.#parts;
    const token = await authorizeWebIdentity(world, (url) => readPublicObject(s3, url), params);
    const answer = await assumeRole(world, { id: state.id, action, params }, token);
    state.status = answer.status;
    sendResponse(answer, state, response);
  }

  async #perform(call: AwsCall): Promise<AwsResponse> {
    const { world, access, stale } = this.#parts;
    await access.authorise(call);
    throwIfDryRun(call);
    const inner = this.#chain(call);
    const chain: NextHandler = middlewareHandlesAwsCall(stale, call)
      ? (passed) => stale.apply(passed, inner)
      : inner;
    if (isReadOnlyAction(call.action)) return chain(call);
    if (call.service === 'iam') return access.change(call.params.get('RoleName'), () => chain(call));
    if (call.service !== 'ec2') return chain(call);
    const syncNetwork = async () =>
      affectsOnlyUnbootedInstances(world, call.params) || world.mirror.syncAfter(call.action);
    return world.ec2Lock(() => chain(call).finally(syncNetwork));
  }

  #chain(call: AwsCall): NextHandler {
    const { world, rules } = this.#parts;
    return rules
      .filter((rule) => middlewareHandlesAwsCall(rule, call))
      .reduceRight<NextHandler>(
        (next, rule) => (passed) => rule.apply(passed, next),
        (passed) => world.emulator.forward(passed),
      );
  }
}
