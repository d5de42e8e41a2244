/** Writes each distinct authorization to the file that `ZONEWRIGHT_IAM_LOG` names, so that another evaluator can judge it. */
import { createHash } from 'node:crypto';
import { appendFileSync } from 'node:fs';
import type { AccessRequest, PolicyDecision, PolicyDocument } from './policy.ts';

export interface Decision {
  readonly accountId: string;
  readonly principal: string;
  readonly policies: {
    readonly own: readonly PolicyDocument[];
    readonly boundary?: PolicyDocument | undefined;
    /** The trust policy of the role that the request assumes. */
    readonly trust?: PolicyDocument;
  };
  readonly request: AccessRequest;
  readonly decision: PolicyDecision;
}

const written = new Set<string>();

const digestOf = (value: unknown): string =>
  createHash('sha256').update(JSON.stringify(value)).digest('base64url');

/** Policies are long, so they get one line `{ id, policies }`, and each decision names that id. */
export function logDecision({ policies, ...decision }: Decision): void {
  const file = process.env['ZONEWRIGHT_IAM_LOG'];
  if (!file) return;
  const writeOnce = (line: object, identity: unknown): void => {
    const key = digestOf([file, identity]);
    if (!written.has(key)) appendFileSync(file, `${JSON.stringify(line)}\n`);
    written.add(key);
  };
  const id = digestOf(policies);
  writeOnce({ id, policies }, id);
  const { request } = decision;
  const timeless = { ...request, context: { ...request.context, 'aws:CurrentTime': '' } };
  writeOnce({ id, ...decision }, [id, { ...decision, request: timeless }]);
}
