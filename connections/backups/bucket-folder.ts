/** Lets an S3 client take `bucket/folder` as a bucket's name, so that no other code has to know about the folder. */
import type { S3Client } from '@aws-sdk/client-s3';

type Fields = Record<string, unknown>;

/** The fields of requests and responses that hold a key or its beginning. */
const KEY_FIELDS = ['Key', 'Prefix', 'StartAfter', 'KeyMarker', 'NextKeyMarker'];
/** The fields that hold structures with such fields. */
const NESTED_FIELDS = [
  'Delete',
  'Objects',
  'Contents',
  'CommonPrefixes',
  'Versions',
  'DeleteMarkers',
  'Uploads',
  'Errors',
];

function withKeys(value: Fields, change: (key: string) => string): Fields {
  const changed = { ...value };
  for (const name of KEY_FIELDS) if (typeof value[name] === 'string') changed[name] = change(value[name]);
  for (const name of NESTED_FIELDS) {
    const inner = value[name] as Fields | Fields[] | undefined;
    if (inner)
      changed[name] = Array.isArray(inner)
        ? inner.map((one) => withKeys(one, change))
        : withKeys(inner, change);
  }
  return changed;
}

/** `folder` is empty, or ends in a slash. */
export function splitBucketFolder(bucket: string): { readonly name: string; readonly folder: string } {
  const [, name = bucket, folder] = /^(?!arn:)([^/]+)\/(.+)$/.exec(bucket) ?? [];
  return { name, folder: folder === undefined ? '' : `${folder}/` };
}

export function addBucketFolders(s3: S3Client): void {
  s3.middlewareStack.add(
    (next, context) => async (args) => {
      const given = args.input as Fields;
      const { name: Bucket, folder } = splitBucketFolder(String(given['Bucket']));
      if (folder === '') return next(args);
      const whole = context.commandName?.startsWith('ListObject') === true && {
        Prefix: given['Prefix'] ?? '',
      };
      const input = { ...withKeys({ ...given, ...whole }, (key) => folder + key), Bucket };
      context['inputInFolder'] = given;
      const { output, response } = await next({ ...args, input });
      const inFolder = (key: string): string => (key.startsWith(folder) ? key.slice(folder.length) : key);
      return { response, output: { ...output, ...withKeys({ ...output }, inFolder) } };
    },
    { name: 'bucketFolder', step: 'initialize', priority: 'high' },
  );
  // Once the request is built, the fence check and the request log see the keys without the folder again.
  s3.middlewareStack.add(
    (next, context) => (args) =>
      next({ ...args, input: (context['inputInFolder'] as typeof args.input | undefined) ?? args.input }),
    { name: 'bucketFolderBuilt', step: 'finalizeRequest', priority: 'low' },
  );
}
