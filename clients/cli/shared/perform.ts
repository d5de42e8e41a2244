/** Shows what would be done, has it approved, and then starts and follows it. */
import type { Client } from '@temporalio/client';
import { loadContext, type ZonewrightContext } from '../../../connections/contexts.ts';
import { EXIT, type ExitCode } from '../../../connections/errors.ts';
import { actor } from '../../operations/actor.ts';
import type { OperationRequest } from '../../requests/request.ts';
import type { Sources } from '../../requests/sources.ts';
import { startFields } from '../../requests/start-options.ts';
import { conclude } from '../../terminal/conclude.ts';
import { deprecatedOutcomesFields, deprecatedScheduleFields } from '../../terminal/deprecated-fields.ts';
import { duration, type Output } from '../../terminal/output.ts';
import { approve, carryOut, type Wish } from './run-operation.ts';
import type { StartOptions } from './operation-options.ts';
import { toolResolver } from './tools.ts';

/** What a verb asks for: one operation, or several one after the other. */
export type Asked = OperationRequest | readonly OperationRequest[];

/** Takes the arguments of a command and then its options. Changes nothing. */
export type Prepare<A extends readonly unknown[]> = (sources: Sources, ...args: A) => Promise<Asked>;

export async function perform(
  output: Output,
  options: StartOptions,
  prepare: (sources: Sources) => Promise<Asked>,
): Promise<ExitCode> {
  const asker = { actor: actor(), ...startFields((name) => givenAs(options, name)) };
  return withSources(output, async (sources) => {
    const wish: Wish = { output, sources, asker, options };
    const requests = [await prepare(sources)].flat();
    const [only, ...others] = requests;
    if (options.svg && only?.picture) {
      output.result({ ...only.document, format: 'plan/1' }, only.picture());
      return EXIT.done;
    }
    if (options.plan === true) return showPlans(output, requests);
    if (only === undefined || others.length > 0) return performAll(wish, requests);
    if (options.every !== undefined) return schedule(wish, only, options.every);
    if (only.already !== undefined) {
      output.result({ format: 'outcome/1', operation: null, state: 'done', result: only.already }, only.plan);
      return EXIT.done;
    }
    await approve(wish, requests);
    return conclude(output, await carryOut(wish, only), options, (result) => only.done(result));
  });
}

/** An option's value, by the name that commander gives to it. */
function givenAs(options: object, name: string): string | undefined {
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

/** One after the other, until one fails. Detached ones wait for each other by themselves. */
async function performAll(wish: Wish, requests: readonly OperationRequest[]): Promise<ExitCode> {
  const { output, options } = wish;
  await approve(wish, requests);
  const documents: unknown[] = [];
  const texts: string[] = [];
  const heard: Output = {
    ...output,
    result: (document, text) => {
      documents.push(document);
      texts.push(text);
    },
  };
  let code: ExitCode = EXIT.done;
  for (const request of requests) {
    const outcome = await carryOut(wish, request);
    const ended = conclude(heard, outcome, options, (result) => request.done(result));
    if (code === EXIT.done) code = ended;
    if (outcome.state === 'failed') break;
  }
  const types = requests.map(({ type }) => type);
  const deprecated = deprecatedOutcomesFields(types, documents);
  output.result({ format: 'outcomes/1', operations: documents, ...deprecated }, texts.join('\n'));
  return code;
}

async function schedule(
  { output, sources, asker }: Wish,
  request: OperationRequest,
  everyMs: number,
): Promise<ExitCode> {
  const { actor: _person, ...fields } = asker;
  const { id, takesAway } = request;
  if (takesAway !== undefined) output.progress(takesAway);
  const { putSchedule } = await import('../../schedules/put-schedule.ts');
  const { keepSchedule } = await import('../../schedules/kept-schedules.ts');
  const { created, kept } = await putSchedule(await sources.temporal(), request, everyMs, fields);
  await keepSchedule(sources.context, kept);
  const text = `schedule ${id} ${created ? 'made' : 'changed'}: ${request.type} every ${duration(everyMs)}`;
  const deprecated = deprecatedScheduleFields(request.document);
  output.result({ format: 'scheduled/1', schedule: id, created, everyMs, ...deprecated }, text);
  return EXIT.done;
}

/** Gives `body` what the current context leads to, each when it is first asked for, and closes it afterwards. */
async function withSources<T>(output: Output, body: (sources: Sources) => Promise<T>): Promise<T> {
  let context: ZonewrightContext | undefined;
  let client: Promise<Client> | undefined;
  const sources: Sources = {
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
