/** Shows an operation's plan, gets approval, then starts and follows the operation. */
import type { Client } from '@temporalio/client';
import { loadContext, type ZonewrightContext } from '../../../connections/contexts.ts';
import { EXIT, type ExitCode } from '../../../connections/errors.ts';
import { cadenceText, type Cadence } from '../../../domain/schedules.ts';
import { currentUserIdentity } from '../../runs/actor.ts';
import type { OperationRequest } from '../../../planning/request.ts';
import type { RequestDependencies } from '../../../planning/sources.ts';
import { parseStartOptions } from '../../runs/start-options.ts';
import { cadenceFromOptions } from '../../schedules/cadence-options.ts';
import { reportOutcome } from '../../terminal/conclude.ts';
import type { Output } from '../../terminal/output.ts';
import { approvePlans, startAndFollowOperation, type CliInvocation } from './run-operation.ts';
import type { StartOptions } from './operation-options.ts';
import { toolResolver } from './tools.ts';

/** One operation, or several that run in sequence. */
export type OperationRequests = OperationRequest | readonly OperationRequest[];

/** Builds an operation request from a command's arguments and options. It must have no side effects. */
export type OperationRequestBuilder<A extends readonly unknown[]> = (
  sources: RequestDependencies,
  ...args: A
) => Promise<OperationRequests>;

/** The zone or attached cluster that a command names, if its operation can serve an attached cluster. */
export interface PossibleCluster {
  readonly cluster: string;
  readonly isBackup: boolean;
}

export async function performOperation(
  output: Output,
  options: StartOptions,
  prepare: (sources: RequestDependencies) => Promise<OperationRequests>,
  target?: PossibleCluster,
): Promise<ExitCode> {
  const asker = { actor: currentUserIdentity(), ...parseStartOptions((name) => optionValue(options, name)) };
  const cadence = cadenceFromOptions(options);
  return withSources(output, async (sources) => {
    const invocation: CliInvocation = { output, sources, asker, options };
    if (
      target &&
      (await (await import('../../serve/one-shot.ts')).isOneShot(sources.context, target.cluster))
    )
      return (await import('./one-shot.ts')).performOneShot({ ...invocation, ...target }, async (own) => {
        const request = [await prepare(own)].flat()[0] as OperationRequest;
        if (options.plan === true) return showPlans(output, [request]);
        return request.already === undefined ? request : showAlreadyDone(output, request);
      });
    const requests = [await prepare(sources)].flat();
    const [only, ...others] = requests;
    if (options.svg && only?.drawing) {
      const { drawPlan } = await import('../../pictures/plan.ts');
      output.result(
        { ...only.document, format: 'plan/1' },
        drawPlan(only.drawing.spec, only.drawing.machines),
      );
      return EXIT.done;
    }
    if (options.plan === true) return showPlans(output, requests);
    if (only === undefined || others.length > 0) return performAll(invocation, requests);
    if (cadence !== undefined) return schedule(invocation, only, cadence);
    if (only.already !== undefined) return showAlreadyDone(output, only);
    await approvePlans(invocation, requests);
    return reportOutcome(output, await startAndFollowOperation(invocation, only), options, (result) =>
      only.done(result),
    );
  });
}

function showAlreadyDone(output: Output, { already, plan }: OperationRequest): ExitCode {
  output.result({ format: 'outcome/1', operation: null, state: 'done', result: already }, plan);
  return EXIT.done;
}

/** Reads an option by its flag name; commander stores it in camel case. */
function optionValue(options: object, name: string): string | undefined {
  const attribute = name.replaceAll(/-(\w)/g, (_, letter: string) => letter.toUpperCase());
  const value = (options as Readonly<Record<string, unknown>>)[attribute];
  return value === undefined ? undefined : String(value);
}

function showPlans(output: Output, requests: readonly OperationRequest[]): ExitCode {
  const documents = requests.map(({ document }) => document);
  const text = requests.map(({ plan }) => plan).join('\n\n');
  const [only, ...others] = documents;
  output.result(
    only !== undefined && others.length === 0
      ? { ...only, format: 'plan/1' }
      : { format: 'plans/1', plans: documents },
    text,
  );
  return EXIT.done;
}

/** Runs the operations in order until one fails. With `--detach` all start at once and queue for the zone lock. */
async function performAll(
  invocation: CliInvocation,
  requests: readonly OperationRequest[],
): Promise<ExitCode> {
  const { output, options } = invocation;
  await approvePlans(invocation, requests);
  const documents: unknown[] = [];
  const texts: string[] = [];
  const collector: Output = {
    ...output,
    result: (document, text) => {
      documents.push(document);
      texts.push(text);
    },
  };
  let code: ExitCode = EXIT.done;
  for (const request of requests) {
    const outcome = await startAndFollowOperation(invocation, request);
    const ended = reportOutcome(collector, outcome, options, (result) => request.done(result));
    if (code === EXIT.done) code = ended;
    if (outcome.state === 'failed') break;
  }
  output.result({ format: 'outcomes/1', operations: documents }, texts.join('\n'));
  return code;
}

async function schedule(
  { output, sources, asker }: CliInvocation,
  request: OperationRequest,
  cadence: Cadence,
): Promise<ExitCode> {
  const { actor: _actor, ...fields } = asker;
  const { id, takesAway } = request;
  if (takesAway !== undefined) output.progress(takesAway);
  const { putSchedule } = await import('../../schedules/put-schedule.ts');
  const { saveScheduleCopy } = await import('../../schedules/stored-schedules.ts');
  const { created, kept } = await putSchedule(await sources.temporal(), request, cadence, fields);
  await saveScheduleCopy(sources.context, kept);
  const text = `schedule ${id} ${created ? 'created' : 'updated'}: ${request.type} ${cadenceText(cadence)}`;
  output.result({ format: 'scheduled/1', schedule: id, created, ...cadence }, text);
  return EXIT.done;
}

/** Runs `body` with a lazily loaded context and Temporal client, and closes the client afterwards. */
async function withSources<T>(
  output: Output,
  body: (sources: RequestDependencies) => Promise<T>,
): Promise<T> {
  let context: ZonewrightContext | undefined;
  let client: Promise<Client> | undefined;
  const sources: RequestDependencies = {
    get context() {
      return (context ??= loadContext());
    },
    temporal: () => (client ??= connect(sources.context)),
    tool: toolResolver(output),
    progress: (line) => output.progress(line),
  };
  try {
    return await body(sources);
  } finally {
    const connected = await client?.catch(() => undefined);
    await connected?.connection.close();
  }
}

const connect = async (context: ZonewrightContext): Promise<Client> =>
  (await import('../../../connections/temporal.ts')).connectTemporal(context);
