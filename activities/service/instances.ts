import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { numbersOf } from '../../domain/services/state/instances.ts';
import { NAMESPACE } from '../../domain/services/kubernetes/objects.ts';
import type { Generation } from '../../domain/services/state/record.ts';
import type { HealthCheck } from '../../domain/services/kubernetes/shape.ts';
import { whyPodIsDown } from '../cloud/kubernetes/pods.ts';
import { askInstance } from './probe-instance.ts';
import { listPods, type Cluster, type Pod } from './stateful-sets.ts';
import { whyNotUp } from '../../domain/failures/pod.ts';
import { ageMs } from '../runtime/clock.ts';

const DELAY_MS = 1_000;
/** A container that ended this often will not run by itself. */
const MAX_RESTARTS = 3;
/** A registry may be away for a moment. */
const IMAGE_PATIENCE_MS = 20_000;

export interface Instances extends Pick<Generation, 'generation' | 'first' | 'count'> {
  readonly service: string;
}

/**
 * Returns once instances run, pass their own probes and answer when they are asked at their own addresses: what probes
 * say is not enough.
 *
 * @param explains with the events of one that does not run, for which an API server reads all events of the namespace
 * @throws {ZonewrightError} `GateFailed` for what cannot come true
 */
export async function mustBeWell(
  cluster: Cluster,
  instances: Instances,
  health: HealthCheck,
  signal: AbortSignal,
  explains = true,
): Promise<void> {
  const pods = await mustRun(cluster, instances, explains);
  const answers = await Promise.all(pods.map((pod) => askInstance(pod.ip, health, signal)));
  const bad = answers.flatMap((answer, at) =>
    answer === undefined ? [] : [`${instances.service}@${pods[at]?.number}: ${answer}`],
  );
  if (bad.length > 0)
    throw new NotYet(`waiting for instances to be healthy: ${bad.slice(0, 5).join('; ')}`, DELAY_MS);
}

async function mustRun(cluster: Cluster, instances: Instances, explains: boolean): Promise<readonly Pod[]> {
  const { service, generation } = instances;
  const pods = (await listPods(cluster, service, generation)).filter(({ isLeaving }) => !isLeaving);
  const wanted = numbersOf(instances);
  const here = pods.filter(({ number }) => wanted.includes(number));
  await mustBePossible(cluster, service, here);
  const missing = wanted.length - here.filter(({ isUp }) => isUp).length;
  if (missing === 0) return here;
  const [first] = here.filter(({ isUp }) => !isUp);
  const why = first && (explains ? await whyDown(cluster, first) : whyNotUp(first.status, []));
  const because = first ? `${service}@${first.number}: ${why}` : 'not made yet';
  throw new NotYet(`waiting for ${missing} of ${wanted.length} instances to run: ${because}`, DELAY_MS);
}

const whyDown = ({ core }: Cluster, { uid, status }: Pod): Promise<string> =>
  whyPodIsDown(core, { namespace: NAMESPACE, uid, status });

async function mustBePossible(cluster: Cluster, service: string, pods: readonly Pod[]): Promise<void> {
  const isLate = ageMs() > IMAGE_PATIENCE_MS;
  const unpullable = isLate ? pods.find(({ lacksImage }) => lacksImage) : undefined;
  const crashing = pods.find(({ restarts, isUp }) => restarts >= MAX_RESTARTS && !isUp);
  const hopeless = unpullable ?? crashing;
  if (hopeless === undefined) return;
  const { number, node } = hopeless;
  const because = await whyDown(cluster, hopeless);
  throw new ZonewrightError('GateFailed', `${service}@${number} cannot run: ${because}`, {
    details: { instance: number, node },
  });
}
