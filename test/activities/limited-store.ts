/** Makes a real S3 server look like a store with fewer features, to one client. */
import { Readable } from 'node:stream';
import { createAwsClients } from '../../activities/cloud/aws/clients.ts';

const NOT_IMPLEMENTED =
  '<Error><Code>NotImplemented</Code><Message>A header you provided implies functionality that is not implemented</Message></Error>';

/** `rejects` matches the header names, query parameters and XML that get status 501; `ignores` matches headers to drop. */
export function limitedStore(connection, { rejects = /^\0/, ignores = /^\0/, inventsVersions = false }) {
  const { s3 } = createAwsClients(connection);
  s3.middlewareStack.add(
    (next) => (args) => {
      for (const name of Object.keys(args.request.headers))
        if (ignores.test(name)) delete args.request.headers[name];
      return next(args);
    },
    { step: 'build', priority: 'low' },
  );
  const handler = s3.config.requestHandler;
  const send = handler.handle.bind(handler);
  handler.handle = async (request, options) => {
    const { headers, query, body } = request;
    const used = [...Object.keys(headers), ...Object.keys(query), typeof body === 'string' ? body : ''];
    if (!used.some((one) => rejects.test(one))) {
      const { response } = await send(request, options);
      const isCompletion = request.method === 'POST' && 'uploadId' in query;
      const etag = response.headers.etag ?? '';
      if (inventsVersions)
        response.headers['x-amz-version-id'] = isCompletion || etag.includes('-') ? 'multipart' : etag;
      return { response };
    }
    return {
      response: { statusCode: 501, headers: {}, body: Readable.from([Buffer.from(NOT_IMPLEMENTED)]) },
    };
  };
  return s3;
}
