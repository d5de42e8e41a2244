import { Context } from '@temporalio/activity';
import type { Client } from '@temporalio/client';
import { NotYet } from '../../domain/errors.ts';
import { isAdoption, keptBy, notOfNow } from '../../domain/lock/epoch.ts';
import {
  fenceOf,
  isHeld,
  isHolder,
  isOver,
  next,
  type AdmissionRequest,
  type Findings,
  type Holder,
  type Holding,
  type Life,
} from '../../domain/lock/leases.ts';
import type { Settle, Settled } from '../../domain/lock/messages.ts';
import type { Clients } from '../cloud/aws/clients.ts';
import { readHolding, writeHolding } from '../cloud/store/locks.ts';
import { asActivity } from '../runtime/failures.ts';
import { formerTimes, namespaceOf } from './temporal-namespace.ts';
import { livesOf, withGivenUp } from './operation-liveness.ts';

interface Settings {
  readonly bucket: string;
  readonly pollMs: number;
  /** How long after a zone was let go a request that began before may still take effect. */
  readonly quietMs: number;
}

/** How soon holders are looked at again, in polls of the cloud: 20 s at the usual pace, more when it takes long. */
const HOLDER_LOOK_POLLS = 10;
/** An operation that says that it is about to end does so within some tenths of a second. */
const ENDING = { everyMs: 100, looks: 20 };

/** What a zone's keeper works with. Who holds a zone lies in the zone store only. */
export const keeperMutations = (
  { s3 }: Pick<Clients, 's3'>,
  temporal: Client,
  { bucket, pollMs, quietMs }: Settings,
) => {
  const signalOf = () => Context.current().cancellationSignal;
  const former = formerTimes({ s3 }, temporal, bucket);
  const livesNow = async (holders: readonly Holder[], asking: readonly AdmissionRequest[] = []) => {
    const lives = await livesOf(temporal, [...holders, ...asking]);
    return former.withEnded(lives, { holders, closingMs: quietMs }, signalOf());
  };
  return {
    /**
     * Brings the zone to where nothing more changes: who has closed lets it go, who may work now comes in. Of two
     * keepers that do this at the same time one is refused by the store and starts again. Of a zone that another Temporal
     * keeps nothing is changed, unless somebody adopts it.
     */
    'keeper.settle': asActivity(
      'settle who holds the zone',
      async ({ zone, requests, ending, quiet, last = false }: Settle): Promise<Settled> => {
        const namespace = await namespaceOf(temporal);
        for (let seen = await readHolding(s3, bucket, zone, signalOf()); ;) {
          const { holding } = seen;
          const { holders } = holding;
          const present = requests.filter(
            (one) => isHolder(holding, one) || !notOfNow(holding, one, namespace),
          );
          if (isForeign(holding, namespace) && !present.some(isAdoption))
            return keptElsewhere(holding, requests);
          const found = await livesNow(holders, present);
          awaitEnd(ending, found);
          const over = isHeld(holding) ? holders.filter(isOver) : holders;
          const lives = over.length === 0 ? found : await withGivenUp(temporal, over, found, quietMs);
          const then = next(holding, present, { lives, quiet, at: new Date().toISOString() });
          if (then === holding) return settledOf(holding, requests, lives, quietMs);
          const { namespace: _, ...anybodys } = then;
          const kept = { ...then, namespace: keptBy(holding, then, namespace) };
          const written = last && !isHeld(then) ? anybodys : kept;
          seen = await writeHolding(s3, bucket, written, seen, signalOf());
        }
      },
    ),

    /** Returns when somebody who holds the zone, or has a turn, works no more. */
    'keeper.watch': asActivity('look at holders', async ({ zone }: { readonly zone: string }) => {
      const { holding } = await readHolding(s3, bucket, zone, signalOf());
      const open = { ...holding, holders: holding.holders.filter((one) => !isOver(one)) };
      const isOurs = !isForeign(holding, await namespaceOf(temporal));
      const lives = isOurs ? await livesNow(holding.holders) : new Map<string, Life>();
      const isNews = isOurs && open.holders.length > 0 && next(open, [], { lives, at: '' }) !== open;
      if (!isHeld(holding) || isNews) return;
      throw new NotYet(`"${holding.operation}" holds zone "${zone}"`, HOLDER_LOOK_POLLS * pollMs);
    }),
  };
};

const isForeign = ({ namespace }: Holding, own: string): boolean =>
  namespace !== undefined && namespace !== own;

/** @throws {NotYet} while one that said that it is about to end has not closed; after a while it is at work like others */
function awaitEnd(ending: readonly string[], lives: Findings['lives']): void {
  const open = ending.find((operation) => lives.get(operation) === 'at work');
  if (open === undefined || Context.current().info.attempt > ENDING.looks) return;
  throw new NotYet(`"${open}" is about to end`, ENDING.everyMs);
}

function settledOf(
  holding: Holding,
  requests: readonly AdmissionRequest[],
  lives: Findings['lives'],
  quietMs: number,
): Settled {
  const { holders, since } = holding;
  const [first] = holders;
  const turns = holders.filter(({ turn }) => turn !== undefined);
  const over = holders.find(isOver)?.over;
  const present = requests.filter(({ operation }) => lives.get(operation) === 'at work');
  return {
    fence: fenceOf(holding),
    ...(first ? { heldBy: { workflowId: first.workflowId, type: first.type, since } } : {}),
    ...(turns.length > 0 ? { turns } : {}),
    holders: holders.length,
    admitted: operationsOf(present.filter((request) => isHolder(holding, request))),
    gone: operationsOf(requests.filter((request) => !present.includes(request))),
    ...(first && !isHeld(holding) ? { quietMs } : {}),
    ...(over !== undefined && isHeld(holding) ? { over: { since: over, quietMs } } : {}),
  };
}

/** Of a zone whose keeper is another Temporal's: nobody comes in here, and nothing is waited for. */
const keptElsewhere = (holding: Holding, requests: readonly AdmissionRequest[]): Settled => {
  const { holders, since } = holding;
  const [first] = holders;
  return {
    fence: fenceOf(holding),
    ...(first ? { heldBy: { workflowId: first.workflowId, type: first.type, since } } : {}),
    holders: holders.length,
    admitted: [],
    gone: operationsOf(requests),
  };
};

const operationsOf = (requests: readonly AdmissionRequest[]): string[] =>
  requests.map(({ operation }) => operation);
