/** The README's table of figures. Each row names the conditions under which its figure holds. */
import { RATE } from './benches/hollow-roll.ts';
import { formatValue } from './measurement.ts';
import type { Results } from './results.ts';

/** The first row holds the column headings. */
export function headlineTable({ benchmarks }: Results): string[][] {
  const figuresOf =
    (bench: string) =>
    (key: string): string => {
      const figure = benchmarks[bench]?.figures[key];
      return figure ? formatValue(figure.median, figure.unit) : 'not measured';
    };
  const [operation, roll, bad, bake] = [
    figuresOf('operations'),
    figuresOf('hollow-roll'),
    figuresOf('bad-release'),
    figuresOf('bake'),
  ];
  const simulated = `five simulated pods, ${RATE} requests per second`;
  const badRelease = (task: string, tag: string): string[] => [
    task,
    simulated,
    `stopped after ${bad(`${tag}/zonewright`)} failed requests; a Deployment failed ${bad(`${tag}/Deployment`)} in 15 s`,
  ];
  const deployment = 'n = 5/rolling update of a Deployment';
  return [
    ['Task', 'Conditions', 'Result'],
    ['Create a zone', 'four machines, from a baked image', operation('CreateZone/time')],
    ['Add a worker node', 'a machine that boots', operation('NodeJoin/time')],
    [
      'Roll a good release',
      'five pods on machines, 200 requests per second, a soak of 1 s (default: 10 s)',
      `${operation('RollingServiceUpdate/time')}; ${operation('RollingServiceUpdate/failed requests')} of ${operation('RollingServiceUpdate/requests')} requests failed`,
    ],
    [
      'The same, beside a Deployment',
      `${simulated}, no soak`,
      `${roll('n = 5/all traffic moved')} and ${roll('n = 5/failed requests')} failed requests; a Deployment: ${roll(deployment)} and ${roll(`${deployment}: failed requests`)}`,
    ],
    badRelease('Roll a release that fails its health check', 'unhealthy'),
    badRelease('Roll a release that passes its health check, but answers with 500', 'errors'),
    badRelease('Roll a release that passes its health check, but hangs', 'hanging'),
    [
      'Bake an image, `kill -9` the tool, and restart it',
      'an image that adds one file',
      `${bake('zonewright/instances left')} instances left running; Packer: ${bake('Packer/instances left')}`,
    ],
    [
      'Bake an image',
      'the same image; only zonewright boots it as a test',
      `${bake('zonewright/whole command')}; Packer: ${bake('Packer/whole command')}`,
    ],
  ];
}
