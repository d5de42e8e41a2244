import { createRequire } from 'node:module';
import type { ServiceQuotas, ServiceQuotasServiceException } from '@aws-sdk/client-service-quotas';
import { awsClientConfig, type AwsClients } from './aws.ts';
import type { ZonewrightContext } from './contexts.ts';
import { collectPages } from './pagination.ts';

export interface QuotaName {
  readonly ServiceCode: string;
  readonly QuotaCode: string;
}

/** Loads the Service Quotas SDK package on first use, because few commands check quotas. */
const loadServiceQuotas = (): typeof import('@aws-sdk/client-service-quotas') =>
  createRequire(import.meta.url)('@aws-sdk/client-service-quotas');

/**
 * Returns the account's quota in the context's region. Uses the credentials of `sts`, which may be an assumed role's.
 *
 * @throws {Error} the SDK's error; every HTTP 5xx response has the name `ServiceException`
 */
export async function getServiceQuota(
  { sts }: Pick<AwsClients, 'sts'>,
  context: Pick<ZonewrightContext, 'aws'>,
  name: QuotaName,
): Promise<number> {
  const { ServiceQuotasClient, GetServiceQuotaCommand, GetAWSDefaultServiceQuotaCommand } =
    loadServiceQuotas();
  const client = new ServiceQuotasClient({
    ...awsClientConfig(context),
    credentials: sts.config.credentials,
    // Callers skip the quota check during an outage, so retries would only delay them.
    maxAttempts: 1,
  });
  try {
    const { Quota } = await client.send(new GetServiceQuotaCommand(name)).catch((error: Error) => {
      // A quota that was never raised has only its default value.
      if (error.name !== 'NoSuchResourceException') throw error;
      return client.send(new GetAWSDefaultServiceQuotaCommand(name));
    });
    if (Quota?.Value === undefined)
      throw new Error(`Service Quotas returned no value for quota "${name.QuotaCode}"`);
    return Quota.Value;
  } catch (error) {
    // If the body of a server error is not JSON, the SDK reports only a syntax error.
    const status = (error as Partial<ServiceQuotasServiceException>).$metadata?.httpStatusCode ?? 0;
    if (status < 500) throw error;
    throw Object.assign(new Error(`Service Quotas answered with HTTP ${status}`, { cause: error }), {
      name: 'ServiceException',
    });
  } finally {
    client.destroy();
  }
}

function withServiceQuotas<T>(
  { sts }: Pick<AwsClients, 'sts'>,
  context: Pick<ZonewrightContext, 'aws'>,
  body: (client: ServiceQuotas) => Promise<T>,
): Promise<T> {
  const client = new (loadServiceQuotas().ServiceQuotas)({
    ...awsClientConfig(context),
    credentials: sts.config.credentials,
  });
  return body(client).finally(() => client.destroy());
}

/** Returns the value of the request for this quota that AWS has not answered yet, if there is one. */
export function findOpenQuotaRequest(
  aws: Pick<AwsClients, 'sts'>,
  context: Pick<ZonewrightContext, 'aws'>,
  name: QuotaName,
): Promise<number | undefined> {
  return withServiceQuotas(aws, context, async (client) => {
    const pages = loadServiceQuotas().paginateListRequestedServiceQuotaChangeHistoryByQuota(
      { client },
      { ...name },
    );
    const requests = await collectPages(pages, ({ RequestedQuotas }) => RequestedQuotas);
    return requests.find(({ Status }) => Status === 'PENDING' || Status === 'CASE_OPENED')?.DesiredValue;
  });
}

/** @throws {Error} the SDK's error; `ResourceAlreadyExistsException` if a request for this quota is open */
export async function requestQuota(
  aws: Pick<AwsClients, 'sts'>,
  context: Pick<ZonewrightContext, 'aws'>,
  name: QuotaName,
  DesiredValue: number,
): Promise<void> {
  await withServiceQuotas(aws, context, (client) =>
    client.requestServiceQuotaIncrease({ ...name, DesiredValue }),
  );
}
