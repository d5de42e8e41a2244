import { spawn, type ChildProcess } from 'node:child_process';
import { appendFileSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { fetch } from 'undici';
import { streamStoredLogs, type LogSource } from '../../clients/access/stored-logs.ts';
import { TestLogs, TestMachine } from '../../test/agents/log-fixture.ts';
import type { Bench } from '../bench.ts';
import { Measurements } from '../measurement.ts';
import { memoryOfProcess, processorSeconds } from '../processes.ts';

const SECONDS = 60;
const PER_SECOND = 10_000;
const SENT = SECONDS * PER_SECOND;
/** The pause between two batches of lines. */
const EVERY_MS = 100;
const WORKER = 'i-0a';
const SEARCHES = [
  ['for words', 'order 599999 '],
  ['by pattern', 'order [0-9]*99999 .*(refused|paid)'],
  ['by case-insensitive pattern', '(?i)ORDER [0-9]*99999 .*(refused|paid)'],
] as const;
const never = new AbortController().signal;

export const logs: Bench = {
  name: 'logs',
  what: `Shipping, storing and searching ${PER_SECOND} log lines per second`,
  async run({ say }) {
    const figures = new Measurements();
    for (const writer of ['container', 'unit'] as const) {
      await measure(figures, writer);
      say(writer);
    }
    return figures.all();
  },
};

async function measure(figures: Measurements, writer: 'container' | 'unit'): Promise<void> {
  const group = `from a ${writer}`;
  const store = await TestLogs.start();
  const machine = await TestMachine.start(`${WORKER}.worker.zone.local`);
  try {
    const sender = await store.run(
      writer === 'container' ? 'zonewright-pod-logs.service' : 'zonewright-journal-sender.service',
      machine,
    );
    const { write, end } = writer === 'container' ? container(machine) : unit(machine);
    const before = processorOf(sender);
    const began = performance.now();
    for (let sent = 0; sent < SENT;) {
      const portion = Math.min(SENT, Math.round(((performance.now() - began) / 1_000) * PER_SECOND)) - sent;
      write(Array.from({ length: portion }, (_, at) => lineOf(sent + at)));
      sent += portion;
      await sleep(EVERY_MS);
    }
    end();
    const wrote = performance.now();
    const whose: LogSource = writer === 'container' ? { service: 'web' } : { machine: WORKER };
    const found = await settled(() => countOf(store.store));
    const { rssMiB = Number.NaN } = memoryOfProcess(sender.pid ?? 0) ?? {};
    const about = { group } as const;
    figures.add('lines written', SENT, { unit: 'lines', ...about });
    figures.add('lines lost', SENT - found.count, { unit: 'lines', target: 0, ...about });
    figures.add('until the last line is searchable', (found.at - wrote) / 1_000, { unit: 's', ...about });
    figures.add('sender CPU time', processorOf(sender) - before, { unit: 's', ...about });
    figures.add('sender memory', rssMiB, { unit: 'MiB', ...about });
    for (const [what, grep] of SEARCHES) {
      const lines: string[] = [];
      const search = () =>
        streamStoredLogs(store.store, { whose, wish: { grep } }, ({ text }) => lines.push(text), never);
      await figures.time(`search ${what}`, search, { target: 1, ...about });
      if (lines.length === 0) throw new Error(`Cannot measure: nothing matches "${grep}"`);
    }
    figures.add('store size', (await sizeOf(store.store)) / 2 ** 20, { unit: 'MiB', ...about });
  } finally {
    await store.stop();
    await machine.stop();
  }
}

/** A typical log line of a web shop. */
const lineOf = (order: number): string =>
  `order ${order} of customer ${(order * 7_919) % 100_003} is paid: ${((order * 104_729) % 99_991) / 100} EUR in ${order % 37} ms`;

interface Writer {
  readonly write: (lines: readonly string[]) => void;
  readonly end: () => void;
}

function container(machine: TestMachine): Writer {
  const file = machine.containerLog('default_web-g1-1_u', 'web');
  const write = (lines: readonly string[]) => {
    const at = new Date().toISOString();
    appendFileSync(file, lines.map((line) => `${at} stdout F ${line}\n`).join(''));
  };
  return { write, end: () => undefined };
}

function unit(machine: TestMachine): Writer {
  const [program = '', ...args] = [...machine.commandPrefix, 'systemd-cat', '-t', 'web', 'cat'];
  const { stdin } = spawn(program, args, { stdio: ['pipe', 'ignore', 'inherit'] });
  return {
    write: (lines) => void stdin.write(lines.map((line) => `${line}\n`).join('')),
    end: () => void stdin.end(),
  };
}

/** Polls until all lines are stored or the count has not grown for 20 s. Returns the count and when it last grew. */
async function settled(
  count: () => Promise<number>,
): Promise<{ readonly count: number; readonly at: number }> {
  let known = { count: await count(), at: performance.now() };
  while (known.count < SENT && performance.now() - known.at < 20_000) {
    await sleep(EVERY_MS);
    const now = await count();
    if (now > known.count) known = { count: now, at: performance.now() };
  }
  return known;
}

async function countOf(store: string): Promise<number> {
  const query = new URLSearchParams({ query: 'order | stats count() as found' });
  const answer = await fetch(`http://${store}/select/logsql/query?${query.toString()}`);
  return Number(((await answer.json()) as { found: string }).found);
}

async function sizeOf(store: string): Promise<number> {
  const text = await (await fetch(`http://${store}/metrics`)).text();
  const sizes = [...text.matchAll(/^vl_data_size_bytes\{.*\} (\S+)$/gm)].map(([, size]) => Number(size));
  return sizes.reduce((sum, size) => sum + size, 0);
}

const processorOf = ({ pid }: ChildProcess): number =>
  processorSeconds(readFileSync(`/proc/${pid}/stat`, 'latin1'));
