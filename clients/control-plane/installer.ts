/** What the commands that change the control plane share: the lock, the record in the bucket, and a temporary Temporal. */
import { isDeepStrictEqual } from 'node:util';
import { WorkflowFailedError, type WorkflowResultType } from '@temporalio/client';
import { withAws, type AwsClients } from '../../connections/aws.ts';
import { assertContextHasDomain, type ZonewrightContext, contextPath } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import type { TemporalSession } from '../../connections/session.ts';
import { writeObjectText } from '../../connections/zone-store.ts';
import {
  CONTROL_PLANE_KEYS,
  INSTALLER_NAMESPACE,
  type Installation,
} from '../../domain/control-plane/installation.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import {
  accountMismatchIssues,
  getCallerIdentity,
  type AwsCallerIdentity,
} from '../../planning/account/account.ts';
import { createProgressEstimator, obtainToolByName } from '../../toolchain/index.ts';
import type * as workflows from '../../workflows/index.ts';
import { currentUserIdentity } from '../runs/actor.ts';
import { TemporaryTemporal } from '../serve/temporary-temporal.ts';
import { bucketStatus } from '../setup/account.ts';
import { readInstallation } from '../../connections/control-plane/documents.ts';
import { InstallationLock } from './state/lock.ts';

type InstallerWorkflows = Pick<typeof workflows, 'LaunchControlPlane' | 'RemoveControlPlane'>;

export interface ControlPlaneAccount {
  readonly context: ZonewrightContext;
  readonly aws: AwsClients;
  readonly bucket: string;
  readonly caller: AwsCallerIdentity;
  readonly hasBucket: boolean;
  /** The record when the command began. */
  readonly found: Installation | undefined;
}

/** What a command is going to do. Making it changes nothing. */
export interface ControlPlaneChange<Result> {
  readonly plan: readonly string[];
  readonly question: string;
  apply(): Promise<Result>;
}

export function withControlPlaneAccount<T>(
  context: ZonewrightContext,
  body: (account: ControlPlaneAccount) => Promise<T>,
): Promise<T> {
  assertContextHasDomain(context);
  return withAws(context, async (aws) => {
    const { bucket } = context.store;
    const caller = await getCallerIdentity(aws);
    const issues = accountMismatchIssues(context, caller);
    if (issues.length > 0) throw new InvalidInput(`context "${context.name}"`, issues);
    const hasBucket = (await bucketStatus(aws, bucket, caller.accountId)) === 'own';
    const found = hasBucket ? await readInstallation({ aws, bucket }) : undefined;
    if (found !== undefined && found.environment !== context.environment.name) {
      const expected = `"${found.environment}", for which the control plane in "${bucket}" was installed`;
      throw new InvalidInput(contextPath(context.name), [
        { path: 'environment.name', value: context.environment.name, expected },
      ]);
    }
    return body({ context, aws, bucket, caller, hasBucket, found });
  });
}

export function requireInstallation({ found, bucket }: ControlPlaneAccount): Installation {
  if (found !== undefined) return found;
  throw new ClientError('refused', `Cannot find a control plane in the bucket "${bucket}"`, {
    expectation:
      'one that "zonewright control-plane up" has installed, and an administrator\'s AWS credentials',
  });
}

export class Installer {
  readonly account: ControlPlaneAccount;
  readonly progress: (line: string) => void;
  readonly #lock: InstallationLock;
  readonly #temporal = new TemporaryTemporal();
  readonly #failed = Promise.withResolvers<never>();
  readonly #cleanUps: (() => Promise<unknown>)[] = [];
  #session: Promise<TemporalSession> | undefined;
  #record: Installation | undefined;

  constructor(account: ControlPlaneAccount, command: string, progress: (line: string) => void) {
    this.account = account;
    this.progress = progress;
    this.#record = account.found;
    this.#lock = new InstallationLock(account, `"control-plane ${command}" of ${currentUserIdentity()}`);
    this.#lock.lost.catch(this.#failed.reject);
    this.#failed.promise.catch(() => undefined);
  }

  /** The record as this command last saved it. */
  get record(): Installation {
    return this.#record ?? requireInstallation(this.account);
  }

  /** The bucket must exist. @throws {ClientError} if another command is running, or has run since this one began */
  async lock(): Promise<void> {
    await this.#lock.acquire(this.progress);
    await this.#lock.assertHeld();
    if (!isDeepStrictEqual(await readInstallation(this.account), this.#record))
      throw new ClientError(
        'refused',
        'Another command has changed the control plane; run this command again',
      );
  }

  async save(record: Installation): Promise<void> {
    await this.#lock.assertHeld();
    const text = JSON.stringify(record);
    await writeObjectText(this.account.aws, this.account.bucket, CONTROL_PLANE_KEYS.installation, text);
    this.#record = JSON.parse(text) as Installation;
  }

  /** Starts Temporal on the first call. Its workers have the user's own credentials, and no approval policy. */
  session(): Promise<TemporalSession> {
    return (this.#session ??= this.#startTemporal());
  }

  async #startTemporal(): Promise<TemporalSession> {
    const { name, temporal, store, environment, aws } = this.account.context;
    const { roles: _, ...own } = aws;
    const onProgress = createProgressEstimator((line) => this.progress(`tools: ${line}`));
    return this.#temporal.start(
      { name, temporal, store, environment, aws: own },
      {
        program: await obtainToolByName('temporal', { onProgress }),
        namespace: INSTALLER_NAMESPACE,
        beforeActivity: () => this.#lock.assertHeld(),
        report: this.progress,
        onFailure: this.#failed.reject,
      },
    );
  }

  async run<Type extends keyof InstallerWorkflows>(
    type: Type,
    ...args: Parameters<InstallerWorkflows[Type]>
  ): Promise<WorkflowResultType<InstallerWorkflows[Type]>> {
    const { client } = await this.session();
    try {
      const options = { workflowId: type, taskQueue: TASK_QUEUES.workflows, args };
      return await this.unlessFailed(client.workflow.execute(type as string, options));
    } catch (error) {
      throw error instanceof WorkflowFailedError ? new ClientError('failed', reasonOf(error.cause)) : error;
    }
  }

  /** Waits for the work, but rejects as soon as the lock or the temporary Temporal is lost. */
  unlessFailed<T>(work: Promise<T>): Promise<T> {
    return Promise.race([work, this.#failed.promise]);
  }

  onClose(cleanUp: () => Promise<unknown>): void {
    this.#cleanUps.push(cleanUp);
  }

  async close(): Promise<void> {
    await this.#temporal.stop();
    // The next command takes over a lock that could not be released.
    await Promise.allSettled([this.#lock.release(), ...this.#cleanUps.map((cleanUp) => cleanUp())]);
  }
}
