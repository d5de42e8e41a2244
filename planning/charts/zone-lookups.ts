/** Asks a zone what a chart needs to know. The answers are encrypted for a key that never leaves this process. */
import { generateKeyPairSync, privateDecrypt } from 'node:crypto';
import { gunzipSync } from 'node:zlib';
import { WorkflowFailedError } from '@temporalio/client';
import { openWithDataKey, type KmsEncryptedText } from '../../connections/backups/sealed-text.ts';
import { ClientError } from '../../connections/errors.ts';
import { trySign } from '../../connections/proofs.ts';
import {
  CHART_ANSWER,
  type ChartCluster,
  type ChartQuestion,
  type Lookup,
  type LookupAnswer,
} from '../../domain/applications/charts.ts';
import { startSubject } from '../../domain/approvals/proof.ts';
import { MINUTE } from '../../domain/durations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { printable } from '../../domain/text/printable.ts';
import type { KubernetesObject } from '../../domain/zone/kubernetes/initial-resources.ts';
import type { RequestDependencies } from '../sources.ts';
import { runQueryWorkflow } from '../zones/inspect.ts';

type Place = Pick<ChartQuestion, 'application' | 'release' | 'namespace'> & { readonly zone: string };

export class ZoneLookups {
  readonly #sources: Pick<RequestDependencies, 'temporal'>;
  readonly #place: Place;
  readonly #keys = generateKeyPairSync('rsa', { modulusLength: 2048 });
  readonly #answers = new Map<string, Promise<LookupAnswer>>();

  constructor(sources: Pick<RequestDependencies, 'temporal'>, place: Place) {
    this.#sources = sources;
    this.#place = place;
  }

  describe(): Promise<ChartCluster> {
    return this.#ask(undefined);
  }

  /** Reads each object once, so that all renderings see the same cluster. @throws {ClientError} if the user may not */
  async find(lookup: Lookup): Promise<KubernetesObject | undefined> {
    const { apiVersion, kind, namespace, name } = lookup;
    const text = [apiVersion, kind, namespace, name].map((part) => JSON.stringify(part)).join(' ');
    const answer = this.#answers.getOrInsertComputed(text, () => this.#ask<LookupAnswer>(lookup));
    const { found, refusal } = await answer;
    if (refusal === undefined) return found;
    throw new ClientError('refused', `Cannot run the chart's lookup ${printable(text)}: ${refusal}`, {
      expectation: 'an administrator to apply this chart, or values that turn the lookup off',
    });
  }

  /** Has the `pki` worker fill in the placeholders of an uploaded bundle. Returns the digest of the result. */
  complete(draft: string): Promise<string> {
    const { release: _release, ...place } = this.#place;
    return this.#query('CompleteChartBundle', { ...place, draft });
  }

  async #ask<T>(lookup: Lookup | undefined): Promise<T> {
    const publicKey = this.#keys.publicKey.export({ type: 'spki', format: 'pem' });
    const question = { ...this.#place, publicKey, ...(lookup && { lookup }) };
    const sealed = await this.#query<KmsEncryptedText>('LookUpForChart', question);
    const wrapped = Buffer.from(sealed.dataKey, 'base64');
    const key = privateDecrypt({ key: this.#keys.privateKey, oaepHash: 'sha256' }, wrapped);
    return JSON.parse(
      gunzipSync(Buffer.from(openWithDataKey(key, sealed, CHART_ANSWER), 'base64')).toString(),
    ) as T;
  }

  async #query<T>(type: string, input: { readonly zone: string } & Record<string, unknown>): Promise<T> {
    const client = await this.#sources.temporal();
    const prove = async (workflowId: string): Promise<unknown> =>
      (await trySign(client, startSubject({ workflowId, type }, input))).proof;
    const answer = await runQueryWorkflow<T>(client, type, input, MINUTE, prove).catch((error: unknown) => {
      if (!(error instanceof WorkflowFailedError)) throw error;
      throw new ClientError('refused', reasonOf(error.cause), { cause: error });
    });
    if (answer !== undefined) return answer;
    throw new ClientError(
      'failed',
      `Cannot render the chart: ${input.zone} or a Temporal worker is not responding`,
      {
        expectation: 'a running control plane and border',
      },
    );
  }
}
