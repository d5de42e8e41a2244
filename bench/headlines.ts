/** The README's table of figures. Each stands beside its peer's. */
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
  const roll = figuresOf('node-roll');
  const restore = figuresOf('cluster-restore');
  const bad = figuresOf('bad-release');
  const bake = figuresOf('bake');
  const ingress = figuresOf('ingress');
  const reboots = (tool: string): string =>
    `${roll(`${tool}/failed requests, one-pod`)} failed requests, in ${roll(`${tool}/time`)}`;
  return [
    ['Task', 'zonewright', 'Peer'],
    ['Restore a kubeadm cluster', restore('zonewright'), `a script: ${restore('script')}`],
    ['Reboot two nodes under a one-pod Service', reboots('zonewright'), `a script: ${reboots('script')}`],
    [
      'Release a version that answers with 500',
      `stopped after ${bad('errors/zonewright')} failed requests`,
      `a Deployment: ${bad('errors/Deployment')} in 15 s, and not stopped`,
    ],
    [
      'Kill and restart a bake',
      `${bake('zonewright/instances left')} instances left running`,
      `Packer: ${bake('Packer/instances left')}`,
    ],
    [
      'Route GET requests of one Ingress',
      ingress('1 Ingress/zonewright: requests'),
      `Traefik: ${ingress('1 Ingress/Traefik: requests')}`,
    ],
  ];
}
