/** Renders AWS error responses in each service's format. */
import type { AwsError } from './call.ts';
import { renderXml } from './xml.ts';
import type { XmlDocument } from './xml.ts';

export interface RenderedError {
  readonly status: number;
  readonly headers: Record<string, string>;
  readonly body: string;
}

const JSON_SERVICES = new Set([
  'freetier',
  'kms',
  'ssm',
  'secretsmanager',
  'logs',
  'monitoring',
  'service-quotas',
  'servicequotas',
  'tagging',
]);

/** Renders the error in the service's protocol. */
export function renderAwsError(service: string, error: AwsError, requestId: string): RenderedError {
  if (JSON_SERVICES.has(service)) {
    const body = JSON.stringify({ __type: error.code, message: error.message });
    const headers = { 'content-type': 'application/x-amz-json-1.1', 'x-amzn-errortype': error.code };
    return { status: error.status, headers: { ...headers, 'x-amzn-requestid': requestId }, body };
  }
  const headers = { 'content-type': 'text/xml;charset=UTF-8', 'x-amz-request-id': requestId };
  return { status: error.status, headers, body: renderXml(errorDocument(service, error, requestId)) };
}

function errorDocument(service: string, error: AwsError, requestId: string): XmlDocument {
  const code = { Code: error.code, Message: error.message };
  if (service === 's3') return { name: 'Error', fields: { ...code, RequestId: requestId } };
  if (service === 'ec2')
    return { name: 'Response', fields: { Errors: { Error: code }, RequestID: requestId } };
  const type = error.status < 500 ? 'Sender' : 'Receiver';
  return { name: 'ErrorResponse', fields: { Error: { Type: type, ...code }, RequestId: requestId } };
}

/** Extracts the error code from an XML or JSON error body. */
export function errorCodeOf(body: string): string | undefined {
  return /<Code>([^<]+)<\/Code>/.exec(body)?.[1] ?? /"__type"\s*:\s*"(?:[^"#]*#)?([^"]+)"/.exec(body)?.[1];
}
