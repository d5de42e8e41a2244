import { stringify } from 'yaml';
import { hasAgentSettings, readAgentSettings, type MachineConfig } from '../../domain/machine-config.ts';
import { ALERT_SETTINGS, ALERTMANAGER_FILES, type AlertReceiver } from '../../domain/machines/alerts.ts';
import type { MachineFile } from '../host/files.ts';

/** Alertmanager's config, with the zone file's receivers or else the image's default. Empty if alerting is off. */
export function alertmanagerConfigFiles(
  config: MachineConfig,
  read: (path: string) => string | undefined,
): readonly MachineFile[] {
  if (!hasAgentSettings(config, ALERT_SETTINGS)) return [];
  const receivers = readAgentSettings(config, ALERT_SETTINGS);
  const { config: path, image, user: owner } = ALERTMANAGER_FILES;
  const text = receivers.length === 0 ? (read(image) ?? '') : stringify(alertsConfig(receivers));
  return [{ path, text: `# Written by the join.\n${text}`, owner, mode: 0o600 }];
}

/** https://prometheus.io/docs/alerting/latest/configuration/ */
const alertsConfig = (receivers: readonly AlertReceiver[]) => ({
  route: {
    receiver: 'nobody',
    group_by: ['alertname', 'zone'],
    group_wait: '10s',
    routes: receivers.map(({ severity }, at) => ({
      receiver: `receiver-${at}`,
      ...(severity === undefined ? {} : { matchers: [`severity="${severity}"`] }),
      continue: true,
    })),
  },
  receivers: [
    { name: 'nobody' },
    ...receivers.map(({ webhook: url }, at) => ({ name: `receiver-${at}`, webhook_configs: [{ url }] })),
  ],
});
