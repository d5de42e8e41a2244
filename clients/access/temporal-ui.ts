/** Serves the control plane's Temporal UI on this computer, through the zone proxy's listener for users. */
import { createServer, type IncomingMessage, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { Client as GrpcClient, status } from '@grpc/grpc-js';
import { isGrpcServiceError, type Connection } from '@temporalio/client';
import protos from '@temporalio/proto';
import { isLoopbackAddress } from '../../domain/network/host-port.ts';
import { GET_UI_PAGE, type UiPage } from '../../domain/users/protocol.ts';
import { listenOn } from '../serve/addresses.ts';

const service = protos.temporal.api.workflowservice.v1;

/** The UI's routes that start a workflow, or send it a query, signal or update. */
const WORKFLOW_ROUTE =
  /^\/api\/v1\/namespaces\/([^/]+)\/workflows\/([^/]+)(?:\/(query|signal|update)\/([^/]+))?$/;
const AS_JSON = { bytes: String, longs: String, enums: String };
/** The UI would answer 401 and 403 with its login page, and hide the reason. */
const REFUSED = 400;

/**
 * @param port 0 for any free port
 * @throws if the port is in use, or the control plane does not show this user a UI
 */
export async function serveTemporalUi(
  connection: Connection,
  port: number,
): Promise<{ server: Server; url: string }> {
  const { address, credentials, channelArgs } = connection.options;
  // With equal settings, this client shares the connection and so its token.
  const pages = new GrpcClient(address, credentials, channelArgs);
  const server = createServer((request, response) => {
    const closed = new AbortController();
    response.once('close', () => closed.abort());
    void respond(request, connection, pages, closed.signal)
      .catch(errorPage)
      .then((page) => {
        response.writeHead(page.status, {
          ...page.headers,
          'x-frame-options': 'SAMEORIGIN',
        });
        return response.end(page.body, 'base64');
      });
  });
  try {
    await getPage('/', connection, pages);
    await listenOn(server, { setting: '--port', address: `127.0.0.1:${port}` });
  } catch (error) {
    pages.close();
    throw error;
  }
  server.once('close', () => pages.close());
  return { server, url: `http://localhost:${(server.address() as AddressInfo).port}/` };
}

async function respond(
  request: IncomingMessage,
  connection: Connection,
  pages: GrpcClient,
  signal: AbortSignal,
): Promise<UiPage> {
  const { method, url = '/', headers } = request;
  // Another site could point its host name at 127.0.0.1, or post a form to this port.
  if (
    !isLoopbackAddress(headers.host ?? '') ||
    (method !== 'GET' && headers.origin !== `http://${headers.host}`)
  )
    return jsonPage(403, { message: 'Only pages of this server, at localhost or 127.0.0.1, can use it' });
  if (method === 'GET') return getPage(url, connection, pages, signal);
  const route = WORKFLOW_ROUTE.exec(url.replace(/\?.*/, ''));
  if (method !== 'POST' || route === null)
    return jsonPage(REFUSED, {
      message:
        'Users can only start, query, signal and update operations here. To stop an operation, send it the signal "abort".',
    });
  const parts = route.slice(1).map((part = '') => decodeURIComponent(part));
  return jsonPage(200, await callTemporal(connection, parts, (await json(request)) as object));
}

const getPage = (
  path: string,
  { options: { interceptors } }: Connection,
  pages: GrpcClient,
  signal?: AbortSignal,
): Promise<UiPage> =>
  new Promise((resolve, reject) => {
    const call = pages.makeUnaryRequest(
      GET_UI_PAGE,
      (text: string) => Buffer.from(text),
      (bytes) => JSON.parse(bytes.toString()) as UiPage,
      path,
      { interceptors },
      (error, page) => (error ? reject(error) : resolve(page!)),
    );
    // An abandoned long poll would keep the command from exiting.
    signal?.addEventListener('abort', () => call.cancel());
  });

/** Makes the gRPC call that a POST of the UI stands for. Its body is that call's request, without what the path names. */
async function callTemporal(
  { workflowService }: Connection,
  [namespace = '', workflowId = '', action, name = '']: readonly string[],
  body: object,
): Promise<object> {
  const fields = { requestId: crypto.randomUUID(), ...body, namespace };
  if (action === 'query') {
    const request = service.QueryWorkflowRequest.fromObject(fields);
    request.execution = { ...request.execution, workflowId };
    request.query = { ...request.query, queryType: name };
    return service.QueryWorkflowResponse.toObject(await workflowService.queryWorkflow(request), AS_JSON);
  }
  if (action === 'signal') {
    const request = service.SignalWorkflowExecutionRequest.fromObject({ ...fields, signalName: name });
    request.workflowExecution = { ...request.workflowExecution, workflowId };
    await workflowService.signalWorkflowExecution(request);
    return {};
  }
  if (action === 'update') {
    const request = service.UpdateWorkflowExecutionRequest.fromObject(fields);
    request.workflowExecution = { ...request.workflowExecution, workflowId };
    request.request = { meta: {}, ...request.request, input: { ...request.request?.input, name } };
    const response = await workflowService.updateWorkflowExecution(request);
    return service.UpdateWorkflowExecutionResponse.toObject(response, AS_JSON);
  }
  const request = service.StartWorkflowExecutionRequest.fromObject({ ...fields, workflowId });
  const { runId } = await workflowService.startWorkflowExecution(request);
  return { runId };
}

const jsonPage = (code: number, content: object): UiPage => ({
  status: code,
  headers: { 'content-type': 'application/json' },
  body: Buffer.from(JSON.stringify(content)).toString('base64'),
});

function errorPage(error: Error): UiPage {
  if (!isGrpcServiceError(error)) return jsonPage(REFUSED, { message: error.message });
  const { code, details: message } = error;
  return jsonPage(code === status.UNAVAILABLE ? 503 : REFUSED, { code, message });
}
