import type { Readable } from 'node:stream';

/** Splits a stream at "\n" only. Logs contain other characters, such as "\r", that `readline` treats as line ends. */
export async function* readStreamLines(input: Readable): AsyncGenerator<string> {
  let rest = '';
  for await (const part of input.setEncoding('utf8')) {
    const lines = `${rest}${part as string}`.split('\n');
    rest = lines.pop() ?? '';
    yield* lines;
  }
  if (rest !== '') yield rest;
}
