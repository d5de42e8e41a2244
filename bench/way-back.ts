import { setTimeout as sleep } from 'node:timers/promises';

const TIMEOUT_MS = 2_000;

/** The time from `goBack` to the first of twenty answers in a row from the old version, whose tag is `slow-start`. */
export async function secondsUntilBack(url: string, goBack: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await goBack();
  for (let times: number[] = []; ; await sleep(10)) {
    const options = { headers: { connection: 'close' }, signal: AbortSignal.timeout(TIMEOUT_MS) };
    const answer = await fetch(url, options)
      .then((response) => response.text())
      .catch(String);
    times = answer.includes('slow-start') ? [...times, performance.now()] : [];
    if (times.length === 20) return (Math.min(...times) - began) / 1_000;
  }
}
