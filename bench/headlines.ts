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
    figuresOf('application'),
    figuresOf('bad-release'),
    figuresOf('bake'),
  ];
  const simulated = `a Deployment of five simulated pods with default settings, ${RATE} requests per second`;
  const badRelease = (task: string, tag: string): string[] => [
    task,
    simulated,
    `stopped after ${bad(`${tag}/zonewright`)} failed requests; Kubernetes alone failed ${bad(`${tag}/Deployment`)} in 15 s`,
  ];
  return [
    ['Task', 'Conditions', 'Result'],
    ['Create a zone', 'four machines, from a baked image', operation('CreateZone/time')],
    ['Add a worker node', 'a machine that boots', operation('NodeJoin/time')],
    [
      'Roll a good release',
      simulated,
      `${roll('n = 5/zonewright: time')} with the soak of 10 s, and ${roll('n = 5/zonewright: failed requests')} failed requests; Kubernetes alone: ${roll('n = 5/Deployment: time')} and ${roll('n = 5/Deployment: failed requests')}`,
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
