/** Requests of a border to what runs on other machines. Each throws why it was not answered. */
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { connect } from 'node:tls';
import { setTimeout as sleep } from 'node:timers/promises';
import { batchesOf } from '../../domain/batches.ts';
import { reasonOf } from '../../domain/reasons/failure.ts';
import { MS_A_MACHINE } from '../../domain/zone/health.ts';

export const PROBE_MS = 4_000;

/**
 * The kernel accepts a connection for a process that stands still; only the process answers a greeting. Nothing is sent after
 * that, so it is no matter who it is.
 */
export async function greets(host: string, port: number): Promise<void> {
  const socket = connect({ host, port, rejectUnauthorized: false });
  try {
    await once(socket, 'secureConnect', { signal: AbortSignal.timeout(PROBE_MS) });
  } finally {
    socket
      .on('error', () => undefined)
      .end()
      .destroySoon();
    setTimeout(() => socket.destroy(), PROBE_MS).unref();
  }
}

export async function saysOk(url: string): Promise<void> {
  const answer = await fetch(url, { signal: AbortSignal.timeout(PROBE_MS) });
  await answer.arrayBuffer();
  if (!answer.ok) throw new Error(`it answers ${answer.status}`);
}

/** @param server `10.64.0.2:1053` */
export async function resolves(server: string, names: readonly string[]): Promise<void> {
  const resolver = new Resolver({ timeout: PROBE_MS / 2, tries: 2 });
  resolver.setServers([server]);
  await Promise.all(names.map((name) => resolver.resolve4(name)));
}

/** The answer, or why there was none in time. */
export async function asked<T>(question: Promise<T>): Promise<{ found?: T; problems: string[] }> {
  const late = sleep(
    PROBE_MS - 100,
    { problems: [`no answer within ${PROBE_MS / 1_000} s`] },
    { ref: false },
  );
  const answer = question.then(
    (found) => ({ found, problems: [] }),
    (error: unknown) => ({ problems: [reasonOf(error)] }),
  );
  return Promise.race([answer, late]);
}

/** Who asks hundreds at once is too busy to hear them in time, and would call all of them silent. */
const AT_ONCE = 20;

/** Those that do not answer, in their order. The next ones are asked when all before have answered, or had time to. */
export async function failing<M>(machines: readonly M[], ask: (machine: M) => Promise<unknown>) {
  const whyNot = async (one: M) => (await asked(ask(one))).problems.map((why) => ({ ...one, why }));
  const answers = [];
  for (const some of batchesOf(machines, AT_ONCE)) {
    answers.push(Promise.all(some.map(whyNot)));
    await Promise.race([answers.at(-1), sleep(AT_ONCE * MS_A_MACHINE, 0, { ref: false })]);
  }
  return (await Promise.all(answers)).flat(2);
}
