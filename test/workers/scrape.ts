/** Scrapes and parses a Prometheus metrics endpoint. */
import assert from 'node:assert/strict';
import { fetch } from 'undici';

type Labels = Readonly<Record<string, string>>;

interface Sample {
  readonly name: string;
  readonly labels: Labels;
  readonly value: number;
}

const SAMPLE = /^(\w+)(?:\{(.*)\})? (\S+)$/;

function sampleOf(line: string): Sample {
  const [, name = '', labels = '', value = ''] = SAMPLE.exec(line) ?? assert.fail(`no sample: ${line}`);
  const pairs = [...labels.matchAll(/(\w+)="([^"]*)"/g)].map(([, key = '', text = '']) => [key, text]);
  return { name, labels: Object.fromEntries(pairs) as Labels, value: Number(value) };
}

/** The samples of one scrape. */
export class Scrape {
  readonly #samples: readonly Sample[];

  constructor(text: string) {
    const lines = text.split('\n').filter((line) => line !== '' && !line.startsWith('#'));
    this.#samples = lines.map(sampleOf);
  }

  static async of(address: string): Promise<Scrape> {
    const answer = await fetch(`http://${address}/metrics`);
    assert.equal(answer.status, 200);
    return new Scrape(await answer.text());
  }

  /** Returns the value of the only series that has at least these labels, or undefined if there is none. */
  value(name: string, labels: Labels = {}): number | undefined {
    const found = this.#samples.filter(
      (sample) =>
        sample.name === name && Object.entries(labels).every(([key, text]) => sample.labels[key] === text),
    );
    assert.ok(found.length < 2, `${found.length} series of ${name} ${JSON.stringify(labels)}`);
    return found[0]?.value;
  }

  /** Names of all metrics. */
  get names(): ReadonlySet<string> {
    return new Set(this.#samples.map(({ name }) => name));
  }
}
