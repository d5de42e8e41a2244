/** `node roll --abort`: ends a roll that no process is running. */
import { hostname } from 'node:os';
import { isStillRunning } from '../../activities/node-roll/commands.ts';
import { readNode } from '../../activities/cloud/kubernetes/nodes.ts';
import { factsOf, handOverCordon, isCordonedByRoll, uncordon } from '../../activities/node-roll/nodes.ts';
import { probeNetwork } from '../../activities/node-roll/probe.ts';
import { releaseUntouchedNodes } from '../../activities/node-roll/release.ts';
import type { RollSession } from '../../activities/node-roll/session.ts';
import { NotYet } from '../../domain/errors.ts';
import { takesNodeDown } from '../../domain/node-roll/evidence.ts';
import type { ActiveNode, RollRecord } from '../../domain/node-roll/record.ts';

type Cluster = Pick<RollSession, 'access' | 'store'>;

const { signal } = new AbortController();

/** Uncordons the nodes that are ready and pass the probe. Returns the others, each with the reason. */
export async function abortRoll(cluster: Cluster, report: (line: string) => void): Promise<string[]> {
  const { access, store } = cluster;
  const found = await store.find();
  if (found === undefined) return [];
  await store.claim(() => found);
  const record = await releaseUntouchedNodes(cluster, signal);
  const kept = new Map<string, string>();
  for (const name of record.leftCordoned ?? [])
    if ((await readNode(access, name, signal))?.spec?.unschedulable) kept.set(name, 'it was skipped');
  for (const own of record.active) {
    const name = own.returned?.name ?? own.name;
    const node = await readNode(access, name, signal);
    if (node === undefined || !isCordonedByRoll(node)) continue;
    report(`checking ${name}`);
    const { notReady, bootId } = factsOf(node);
    const why = notReady
      ? `it is not ready: ${notReady}`
      : (whyActionMayGoOn(record, own, bootId) ?? (await whyProbeFails(cluster, record, name)));
    if (why === undefined) await uncordon(access, name, signal);
    else kept.set(name, why);
  }
  await store.delete();
  // Last, because a roll that is continued would take these cordons for the user's.
  for (const name of kept.keys()) await handOverCordon(access, name, signal);
  return [...kept].map(([name, why]) => `${name}: ${why}`);
}

/** A node that is healthy now may be about to reboot, or to be terminated. */
function whyActionMayGoOn(
  { intent }: RollRecord,
  { stage, bootId, process: action }: ActiveNode,
  presentBootId: string,
): string | undefined {
  const hasRebooted = intent.expect === 'reboot' && bootId !== presentBootId;
  const isOwn = action?.host === hostname();
  if (stage === 'started' && (isOwn ? isStillRunning(action) : !hasRebooted))
    return 'its action may still be running';
  const isAwaited =
    (stage === 'started' || stage === 'ended') && !hasRebooted && takesNodeDown(intent.expect);
  return isAwaited
    ? `its ${intent.expect === 'replace' ? 'replacement' : intent.expect} may still come`
    : undefined;
}

async function whyProbeFails(
  { access }: Cluster,
  record: RollRecord,
  node: string,
): Promise<string | undefined> {
  try {
    await probeNetwork(access, record, node, 0, signal);
    return undefined;
  } catch (error) {
    if (error instanceof NotYet) return error.message;
    throw error;
  }
}
