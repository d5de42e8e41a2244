/** `zonewright service list`. */
import { formatTable } from '../../../planning/text/table.ts';
import type { ZoneState } from '../../../domain/services/state/zone-state.ts';
import { serviceContainersOf } from '../../../domain/services/kubernetes/shape.ts';
import { committedVersionOf } from '../../../domain/services/state/committed.ts';
import type { RecordedService } from '../../../domain/services/state/record.ts';
import { warnUnreadableDocument } from '../../unreadable.ts';
import { runningText } from '../../../domain/services/spec/without-deployment.ts';
import type { Output } from '../../terminal/output.ts';
import { loadContext } from '../../../connections/contexts.ts';
import { readZoneState, readZoneStates } from '../../../planning/zones/zone-state.ts';

export async function printServices(output: Output, zone: string | undefined): Promise<void> {
  const context = loadContext();
  const states =
    zone === undefined
      ? await readZoneStates(context, warnUnreadableDocument)
      : [await readZoneState(context, zone)];
  const services = states.flatMap((state) =>
    Object.entries(state.recorded).map(([name, recorded]) => summary(state, name, recorded)),
  );
  const rows = services.map((one) => [
    one.zone,
    one.application === undefined || one.application === one.service
      ? one.service
      : `${one.service} (${one.application})`,
    one.instances,
    one.version,
    one.images.join(', ') || (one.application === undefined ? 'none (systemd unit)' : 'none'),
    one.changedAt.slice(0, 19),
  ]);
  const head = ['zone', 'service', 'instances', 'version', 'images', 'changed (UTC)'];
  output.result(
    { format: 'services/1', services },
    rows.length > 0 ? formatTable(head, rows) : 'No services; deploy some with "zonewright service apply"',
  );
}

const imagesOf = (spec: RecordedService['spec']): string[] =>
  serviceContainersOf(spec).map(({ image }) => image);

const summary = ({ zone }: ZoneState, service: string, recorded: RecordedService) => ({
  zone,
  service,
  application: recorded.spec.from?.application,
  instances: runningText(service, recorded),
  version: committedVersionOf(recorded).version,
  images: imagesOf(committedVersionOf(recorded).spec),
  changedAt: recorded.at,
  operation: recorded.operation,
});
