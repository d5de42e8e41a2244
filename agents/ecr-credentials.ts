/**
 * The kubelet's credential provider for ECR. Returns a registry token obtained with the machine's IAM role.
 * https://kubernetes.io/docs/tasks/administer-cluster/kubelet-credential-provider/
 */
import { Sha256 } from '@aws-crypto/sha256-js';
import { SignatureV4 } from '@smithy/signature-v4';
import { text } from 'node:stream/consumers';
import { z } from 'zod';
import { parseEcrImageName, type EcrRegistry } from '../domain/aws/ecr.ts';
import { machineCredentials } from './host/credentials.ts';

const API = 'credentialprovider.kubelet.k8s.io/v1';
const requestSchema = z.object({ apiVersion: z.literal(API), image: z.string() });
const responseSchema = z.object({
  authorizationData: z.array(z.object({ authorizationToken: z.base64() })).min(1),
});
const TIMEOUT_MS = 10_000;

const { image } = requestSchema.parse(JSON.parse(await text(process.stdin)));
const registry = parseEcrImageName(image);
if (registry === undefined) throw new Error(`Cannot get credentials for "${image}": expected an ECR image`);
const [username = '', password = ''] = (await tokenFor(registry)).split(':');
process.stdout.write(
  JSON.stringify({
    apiVersion: API,
    kind: 'CredentialProviderResponse',
    cacheKeyType: 'Registry',
    // Tokens are valid for twelve hours.
    cacheDuration: '6h0m0s',
    auth: { [registry.host]: { username, password } },
  }),
);

/** Gets an ECR token: https://docs.aws.amazon.com/AmazonECR/latest/APIReference/API_GetAuthorizationToken.html */
async function tokenFor({ region, suffix }: EcrRegistry): Promise<string> {
  const url = new URL(process.env['AWS_ENDPOINT_URL'] ?? `https://api.ecr.${region}.${suffix}`);
  const credentials = machineCredentials();
  const signer = new SignatureV4({ service: 'ecr', region, credentials, sha256: Sha256 });
  const { method, headers, body } = await signer.sign({
    method: 'POST',
    protocol: url.protocol,
    hostname: url.hostname,
    path: '/',
    body: '{}',
    headers: {
      host: url.host,
      'content-type': 'application/x-amz-json-1.1',
      'x-amz-target': 'AmazonEC2ContainerRegistry_V20150921.GetAuthorizationToken',
    },
  });
  const response = await fetch(url, { method, headers, body, signal: AbortSignal.timeout(TIMEOUT_MS) });
  if (!response.ok) throw new Error(`ECR responded with HTTP ${response.status}: ${await response.text()}`);
  const [data] = responseSchema.parse(await response.json()).authorizationData;
  return atob(data?.authorizationToken ?? '');
}
