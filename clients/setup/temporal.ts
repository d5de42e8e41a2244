/** Registers and checks the Temporal namespace and the search attributes that zonewright needs. */
import { status } from '@grpc/grpc-js';
import { isGrpcServiceError, NamespaceNotFoundError, type Client } from '@temporalio/client';
import { msToTs } from '@temporalio/common/time';
import proto from '@temporalio/proto';
import { ClientError } from '../../connections/errors.ts';
import { DAY } from '../../domain/durations.ts';
import type { InputIssue } from '../../domain/errors.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { retry } from '../../connections/retry.ts';

const { IndexedValueType } = proto.temporal.api.enums.v1;
const KEYWORD = IndexedValueType.INDEXED_VALUE_TYPE_KEYWORD;
const ATTRIBUTE_NAMES: readonly string[] = Object.values(SEARCH_ATTRIBUTES);
const SETUP_ADVICE = 'run "zonewright temporal setup"';
const DEFAULT_RETENTION_MS = 30 * DAY;
/** Temporal servers cache namespaces, so a change takes effect some seconds after it was made. */
const PROPAGATION_TIMEOUT_MS = 60_000;
const POLL_MS = 250;

export interface TemporalSetup {
  readonly namespace: string;
  /** False if the namespace already existed. */
  readonly registered: boolean;
  /** The search attributes that were missing. */
  readonly addedSearchAttributes: readonly string[];
}

export interface TemporalSetupOptions {
  /** How long a new namespace keeps closed workflows. An existing namespace is not changed. Default: 30 days. */
  readonly retentionMs?: number | undefined;
}

/**
 * Registers the client's namespace and the search attributes if they are missing, and waits until they can be used.
 * If nothing is missing, it needs only read access.
 *
 * @throws {ClientError} if an attribute has another type, or Temporal refuses a change
 */
export async function setUpTemporalNamespace(
  client: Client,
  { retentionMs = DEFAULT_RETENTION_MS }: TemporalSetupOptions = {},
): Promise<TemporalSetup> {
  const { namespace } = client.options;
  try {
    const registered = !(await namespaceExists(client)) && (await registerNamespace(client, retentionMs));
    await retryWhile([status.NOT_FOUND], () => client.workflow.count());
    const { missing, mistyped } = await describeSearchAttributes(client);
    const [wrong] = mistyped;
    if (wrong !== undefined) {
      throw new ClientError(
        'refused',
        `Cannot set up Temporal namespace "${namespace}": search attribute "${wrong.name}" has type ${wrong.type}`,
        { expectation: wrongTypeAdvice(namespace, wrong.name) },
      );
    }
    if (missing.length > 0) {
      const searchAttributes = Object.fromEntries(missing.map((name) => [name, KEYWORD]));
      await client.connection.operatorService.addSearchAttributes({ namespace, searchAttributes });
    }
    await retryWhile([status.INVALID_ARGUMENT], () => countWith(client, ATTRIBUTE_NAMES));
    return { namespace, registered, addedSearchAttributes: missing };
  } catch (error) {
    throw setupError(namespace, error);
  }
}

/** Returns what the client's namespace lacks. @param skip called if the attributes' types cannot be read */
export async function temporalNamespaceIssues(
  client: Client,
  skip: (reason: string) => void,
): Promise<InputIssue[]> {
  const { namespace } = client.options;
  if (!(await namespaceExists(client))) {
    return [
      { path: 'temporal.namespace', value: namespace, expected: `a registered namespace: ${SETUP_ADVICE}` },
    ];
  }
  const { missing, mistyped, typesKnown } = await describeSearchAttributes(client);
  if (!typesKnown) skip('Temporal does not let these credentials read the types of search attributes');
  return [
    ...missing.map((name) => ({
      path: `search attribute ${name}`,
      value: 'missing',
      expected: `type Keyword: ${SETUP_ADVICE}`,
    })),
    ...mistyped.map(({ name, type }) => ({
      path: `search attribute ${name}`,
      value: type,
      expected: wrongTypeAdvice(namespace, name),
    })),
  ];
}

const wrongTypeAdvice = (namespace: string, name: string): string =>
  `type Keyword: remove it with "temporal operator search-attribute remove --namespace ${namespace} --name ${name}" and ${SETUP_ADVICE}, or use another namespace`;

async function namespaceExists(client: Client): Promise<boolean> {
  try {
    await client.workflowService.describeNamespace({ namespace: client.options.namespace });
    return true;
  } catch (error) {
    if (hasCode(error, [status.NOT_FOUND])) return false;
    throw error;
  }
}

/** Returns false if another process registered the namespace first. */
async function registerNamespace(client: Client, retentionMs: number): Promise<boolean> {
  try {
    await client.workflowService.registerNamespace({
      namespace: client.options.namespace,
      description: 'Operations of zonewright',
      workflowExecutionRetentionPeriod: msToTs(retentionMs),
    });
    return true;
  } catch (error) {
    if (hasCode(error, [status.ALREADY_EXISTS])) return false;
    throw error;
  }
}

interface SearchAttributeState {
  readonly missing: readonly string[];
  readonly mistyped: readonly { readonly name: string; readonly type: string }[];
  readonly typesKnown: boolean;
}

async function describeSearchAttributes(client: Client): Promise<SearchAttributeState> {
  try {
    const { namespace } = client.options;
    const { customAttributes } = await client.connection.operatorService.listSearchAttributes({ namespace });
    return {
      missing: ATTRIBUTE_NAMES.filter((name) => customAttributes[name] === undefined),
      mistyped: Object.entries(customAttributes)
        .filter(([name, type]) => ATTRIBUTE_NAMES.includes(name) && type !== KEYWORD)
        .map(([name, type]) => ({ name, type: typeName(type) })),
      typesKnown: true,
    };
  } catch (error) {
    if (!hasCode(error, REFUSED)) throw error;
    return { missing: await findMissingByQuery(client), mistyped: [], typesKnown: false };
  }
}

/** Works without the operator API: Temporal rejects a list filter that names an unknown attribute. */
async function findMissingByQuery(client: Client): Promise<string[]> {
  const missing: string[] = [];
  for (const name of ATTRIBUTE_NAMES) {
    try {
      await countWith(client, [name]);
    } catch (error) {
      if (!hasCode(error, [status.INVALID_ARGUMENT])) throw error;
      missing.push(name);
    }
  }
  return missing;
}

const countWith = (client: Client, names: readonly string[]): Promise<unknown> =>
  client.workflow.count(names.map((name) => `${name} = 'none'`).join(' AND '));

/** Spells a type as Temporal's CLI does, such as `KeywordList`. */
const typeName = (type: number): string =>
  (IndexedValueType[type] ?? String(type))
    .replace('INDEXED_VALUE_TYPE', '')
    .toLowerCase()
    .replaceAll(/_(\w)/g, (_, letter: string) => letter.toUpperCase());

/** How Temporal Cloud, or a cluster with an authorizer, refuses an administrative call. */
const REFUSED = [status.PERMISSION_DENIED, status.UNIMPLEMENTED];

function setupError(namespace: string, error: unknown): unknown {
  const cause = grpcCause(error);
  if (cause === undefined) return error;
  const message = `Cannot set up Temporal namespace "${namespace}": ${cause.details}`;
  if (!hasCode(cause, REFUSED)) {
    return new ClientError(hasCode(cause, [status.INVALID_ARGUMENT]) ? 'usage' : 'failed', message);
  }
  const flags = ATTRIBUTE_NAMES.map((name) => `--search-attribute ${name}=Keyword`).join(' ');
  return new ClientError('refused', message, {
    expectation: `credentials that may administer the cluster. Temporal Cloud has none: create the namespace in its web UI, then add the search attributes there or with "tcld namespace search-attributes add --namespace ${namespace} ${flags}"`,
  });
}

async function retryWhile(codes: readonly status[], call: () => Promise<unknown>): Promise<void> {
  await retry(call, {
    giveUpMs: PROPAGATION_TIMEOUT_MS,
    pauseMs: POLL_MS,
    isRetryable: (error) => hasCode(error, codes),
  });
}

/** The gRPC error itself, or the one that the SDK's error wraps. */
function grpcCause(error: unknown): { readonly code: status; readonly details: string } | undefined {
  if (isGrpcServiceError(error)) return error;
  return error instanceof Error ? grpcCause(error.cause) : undefined;
}

function hasCode(error: unknown, codes: readonly status[]): boolean {
  // The SDK replaces this gRPC error and keeps no cause.
  if (error instanceof NamespaceNotFoundError) return codes.includes(status.NOT_FOUND);
  const cause = grpcCause(error);
  return cause !== undefined && codes.includes(cause.code);
}
