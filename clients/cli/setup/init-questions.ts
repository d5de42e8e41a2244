/** The questions that `zonewright init` asks in a terminal. */
import { createInterface } from 'node:readline/promises';
import { ClientError } from '../../../connections/errors.ts';
import { readPrices } from '../../../planning/account/prices.ts';
import type { Output } from '../../terminal/output.ts';
import { estimateText } from '../../project/estimate.ts';
import { projectOptionIssues, projectSettings, type ProjectOptions } from '../../project/settings.ts';

const QUESTIONS = {
  region: 'AWS region (e.g. eu-central-1): ',
  domain: 'Domain of the environment; each zone gets a subdomain (e.g. prod.example.com, or "none"): ',
  small: 'Start with the small zone? (Y/n): ',
} as const;

/** Asks for the region, the domain and the zone's size, unless a flag gives them. @throws {ClientError} if cancelled */
export async function askForOptions(output: Output, given: Partial<ProjectOptions>): Promise<ProjectOptions> {
  using terminal = createInterface({ input: process.stdin, output: process.stderr });
  // Unlike question(), the iterator keeps lines that were pasted ahead, and ends on Ctrl-C and Ctrl-D.
  const lines = terminal[Symbol.asyncIterator]();
  let isOpen = true;
  terminal.once('close', () => (isOpen = false));

  async function ask(option: keyof typeof QUESTIONS): Promise<string> {
    for (;;) {
      terminal.setPrompt(QUESTIONS[option]);
      if (isOpen) terminal.prompt();
      const line = await lines.next();
      if (line.done === true) throw new ClientError('refused', 'Cancelled: no file was created');
      const answer = line.value.trim();
      const expected = answerProblem(option, answer);
      if (expected === undefined) return answer;
      output.progress(`  expected ${expected}`);
    }
  }

  const region = given.region ?? (await ask('region'));
  const domain = given.domain ?? (await ask('domain'));
  const options: ProjectOptions = { ...given, region, domain: domain !== 'none' && domain };
  if (given.small !== undefined) return options;
  for (const line of await sizeLines(options)) output.progress(line);
  return { ...options, small: !/^n/i.test(await ask('small')) };
}

/** Returns the "expected" text for an invalid answer. */
function answerProblem(option: keyof typeof QUESTIONS, answer: string): string | undefined {
  if (option === 'small') return /^(y|yes|n|no)?$/i.test(answer) ? undefined : '"y" or "n"';
  if (option === 'domain' && answer === 'none') return undefined;
  return projectOptionIssues({ [option]: answer })[0]?.expected;
}

async function sizeLines(options: ProjectOptions): Promise<string[]> {
  const prices = await readPrices();
  const estimate = (small: boolean) => estimateText(projectSettings({ ...options, small }), prices);
  return [
    'A small zone has one worker node with 2 GiB of memory, and public addresses instead of a NAT gateway.',
    `  ${estimate(true)}`,
    'A standard zone has two worker nodes with 4 GiB each, behind a NAT gateway.',
    `  ${estimate(false)}`,
  ];
}
