/** What `service roll`, `restart`, `scale` and `rollback` come to: one service is brought to a specification. */
import {
  changeRequest,
  changeText,
  mustChange,
  queuedChangeHash,
  type DesiredService,
} from '../../domain/services/plan/change.ts';
import { changesText } from '../../domain/services/plan/difference.ts';
import { definitionsOf, mustBeFree } from '../../domain/services/plan/free-names.ts';
import type { ZoneState } from '../../domain/services/plan/zone-state.ts';
import { withRegistrations } from '../../domain/services/state/registrations.ts';
import { withoutHandler } from '../../domain/services/kubernetes/shape.ts';
import { withSecretVersions } from '../secrets/with-versions.ts';
import { operationRequest, type OperationRequest, type ResultOf } from './request.ts';
import { rollOptionsOf, type RollFlags } from './roll-options.ts';
import type { Sources } from './sources.ts';
import { withOldChangeFields } from '../terminal/deprecated-fields.ts';

type Request = OperationRequest<'RollingServiceUpdate'>;

/** What was recorded is changed as it is: files alone are judged by the rules of this version. */
export async function requestChange(
  sources: Sources,
  ground: ZoneState,
  wanted: Omit<DesiredService, 'options'>,
  how: RollFlags,
): Promise<Request> {
  const { context } = sources;
  const { zone, domain, environment, recorded } = ground;
  const { service } = wanted;
  const options = rollOptionsOf(how);
  const services = withRegistrations(ground, { [service]: wanted.spec });
  const given = await withSecretVersions(context, services, `service "${service}"`);
  const wish = { ...wanted, options, spec: given[service] ?? wanted.spec };
  const plan = mustChange(changeRequest(ground, wish, recorded[service]));
  mustBeFree(zone, { [service]: plan.definition }, definitionsOf(recorded));
  const notes = withoutHandler(service, wish.spec);
  const request = operationRequest({
    type: 'RollingServiceUpdate',
    id: `roll-${zone}-${service}`,
    question: `Change ${service} of ${domain}?`,
    plan: [changeText(plan, recorded[service]?.spec), ...notes.map((line) => `note: ${line}`)].join('\n'),
    document: { plan: withOldChangeFields(plan), notes, hash: plan.hash },
    hash: plan.hash,
    input: { environment, zone, bucket: context.store.bucket, ...wish },
    done: rolledText,
  });
  return how.queue || how.supersede ? behindOther(sources, ground, request, wish, how) : request;
}

/** The same request behind the roll that is at work, where one is. */
async function behindOther(
  { temporal, progress }: Sources,
  { zone, recorded }: ZoneState,
  request: Request,
  wish: DesiredService,
  { supersede = false }: RollFlags,
): Promise<Request> {
  const { rollAtWork, superseding } = await import('./concurrent-roll.ts');
  const first = await rollAtWork(await temporal(), request.id);
  if (first === undefined) return request;
  const { service, spec } = wish;
  const hash = queuedChangeHash(zone, wish);
  const images = spec.containers.map(({ image }) => image).join(', ') || 'its unit';
  const queued = operationRequest({
    ...request,
    id: first.next,
    hash,
    input: { ...request.input, queued: true },
    plan: [
      `${service}: ${spec.num_instances} instances of ${images}, once ${first.id} ${supersede ? 'is taken back' : 'has ended'}`,
      ...changesText(recorded[service]?.spec, spec).map((line) => `  ${line}`),
      'which instances start and stop follows from what runs then',
    ].join('\n'),
    document: { wish, after: first.id, supersede, hash },
  });
  return supersede ? superseding(queued, first, progress) : queued;
}

const rolledText = ({ instances, stopped, cut }: ResultOf<'RollingServiceUpdate'>): string =>
  `${instances} serve; ${stopped === '' ? 'none had to stop' : `${stopped} stopped`}${cut.length > 0 ? `; connections were cut at ${cut.join(', ')}` : ''}`;
