import { debianProgram } from './debian-program.ts';
import { goPackage } from './go-module.ts';
import type { ToolPackage, Tool } from './tool.ts';

/** A monitoring program from Debian, as a bare binary. Zone machines already have the libraries that it needs. */
const monitor = (name: string, version: string, program: ToolPackage): Tool => ({
  name,
  version,
  source: { kind: 'packages', packages: [program], file: `lib/${program.name}` },
});

/** systemd-journal-upload, as a folder with its libraries, because it needs the matching systemd version. */
export const journalUpload: Tool = {
  name: 'journal-upload',
  version: '252',
  source: {
    kind: 'packages',
    packages: [debianProgram('systemd-journal-remote', 'lib/systemd/systemd-journal-upload', 20)],
    file: '.',
  },
};

const LOGS = { version: '1.52.2', from: 'github.com/VictoriaMetrics/VictoriaLogs/app' };
const logPrograms = goPackage({
  name: 'victoria-logs',
  version: LOGS.version,
  seconds: 55,
  binaries: { 'victoria-logs': `${LOGS.from}/victoria-logs`, vlagent: `${LOGS.from}/vlagent` },
});
const logProgram = (name: string): Tool => ({
  name,
  version: LOGS.version,
  source: { kind: 'packages', packages: [logPrograms], file: name },
});
/** VictoriaLogs, the server that stores and searches logs. */
export const victoriaLogs = logProgram('victoria-logs');
/** Tails log files and ships them to VictoriaLogs. */
export const vlagent = logProgram('vlagent');

export const prometheus = monitor(
  'prometheus',
  '2.42',
  debianProgram('prometheus', 'usr/bin/prometheus', 20),
);
const alerting = debianProgram(
  'prometheus-alertmanager',
  'usr/bin/prometheus-alertmanager',
  20,
  'usr/share/prometheus/alertmanager',
);
export const alertmanager = monitor('alertmanager', '0.25', alerting);
/** Alertmanager's notification templates. Debian's build does not start without them. */
export const alertmanagerTemplates: Tool = {
  name: 'alertmanager-templates',
  version: '0.25',
  source: { kind: 'packages', packages: [alerting], file: 'share' },
};
export const nodeExporter = monitor(
  'node-exporter',
  '1.5',
  debianProgram('prometheus-node-exporter', 'usr/bin/prometheus-node-exporter', 20),
);
