/**
 * The steps of one control-plane node, forward and back. Each step can be repeated, so a killed command continues by
 * running them again. See docs/develop/decisions/0025-a-node-restores-its-cluster-without-temporal.md.
 */
import {
  hasExpired,
  hasReached,
  nodesBefore,
  presentNodes,
  withCopiesDecided,
  withState,
  withUndo,
  withWithdrawn,
  type NodeState,
  type RestoreRecord,
} from '../../domain/kubeadm/restore-record.ts';

export interface ControlPlane {
  /** Also stops the controllers. What these two methods have stopped does not start after a reboot. */
  stopApiServer(): Promise<void>;
  stopEtcd(): Promise<void>;
  startRestored(): Promise<void>;
  startPrevious(): Promise<void>;
}

export interface EtcdData {
  isRestoredInPlace(): boolean;
  /** Keeps the present data. */
  useRestored(): void;
  /** Copies the previous data with a higher revision. Returns its last revision, or `undefined` if it is unusable. */
  copyPrevious(record: RestoreRecord): Promise<string | undefined>;
  /** Keeps the restored data. */
  usePrevious(usesCopy: boolean): void;
}

export interface RestoreOnNode {
  readonly node: string;
  readonly controlPlane: ControlPlane;
  readonly data: EtcdData;
  /** Changes the shared record atomically, and returns the result. */
  readonly update: (change: (record: RestoreRecord) => RestoreRecord) => Promise<RestoreRecord>;
  readonly report: (line: string) => void;
  readonly pause: () => Promise<void>;
}

/** The restore is being undone, because of this or another node. */
export class UndoBegun extends Error {}

const WAITS: Partial<Record<NodeState, string>> = {
  prepared: 'to be ready. Nothing has been stopped yet',
  quiet: 'to stop the API server',
  stopped: 'to stop etcd',
  withdrawn: 'to stop the restored etcd',
};

async function waitForAll(
  { node, report, pause }: RestoreOnNode,
  state: NodeState,
  read: () => Promise<RestoreRecord>,
): Promise<void> {
  for (let said = ''; ; await pause()) {
    const late = nodesBefore(await read(), state).filter((one) => one !== node);
    if (late.length === 0) return;
    const line = `waiting for ${late.join(' and ')} ${WAITS[state]}. The same command must be running there${state === 'withdrawn' ? '' : '. If a node is dead, abort, and add --without'}`;
    if (line !== said) report(line);
    said = line;
  }
}

/** Returns once the restored control plane has been started. @throws {UndoBegun} or the signal's reason */
export async function restoreOnNode(restore: RestoreOnNode, signal: AbortSignal): Promise<void> {
  const { node, controlPlane, data, update, report } = restore;
  const reach = async (state: NodeState): Promise<RestoreRecord> => {
    signal.throwIfAborted();
    const record = await update((old) =>
      hasExpired(old, Date.now())
        ? withUndo(old, 'the command was not run on all control-plane nodes within an hour', Date.now())
        : withState(old, node, state),
    );
    if (record.undo) throw new UndoBegun(record.undo.why);
    return record;
  };
  const reachTogether = (state: NodeState): Promise<void> => waitForAll(restore, state, () => reach(state));
  if (!data.isRestoredInPlace()) {
    await reachTogether('prepared');
    await reach('stopping');
    report('stopping the API server and the controllers');
    await controlPlane.stopApiServer();
    // Without API servers nothing writes, so all members keep the same data for an undo.
    await reachTogether('quiet');
    report('stopping etcd');
    await controlPlane.stopEtcd();
    await reachTogether('stopped');
    await reach('restored');
    report('replacing the data');
    data.useRestored();
  }
  await reach('restored');
  report('starting the control plane');
  await controlPlane.startRestored();
}

/** Once all nodes run the restored data, waits until the user has asked each of them for an undo. */
export async function agreeToUndo(
  { node, update, report, pause }: RestoreOnNode,
  signal: AbortSignal,
): Promise<void> {
  const withWish = (record: RestoreRecord): RestoreRecord =>
    record.wantUndo.includes(node) ? record : { ...record, wantUndo: [...record.wantUndo, node] };
  for (let said = ''; !signal.aborted; await pause()) {
    const record = await update(withWish);
    const late = presentNodes(record).filter((one) => !record.wantUndo.includes(one));
    if (late.length === 0 || record.undo || nodesBefore(record, 'restored').length > 0) return;
    const line = `waiting for ${late.join(' and ')}, where the same command must run with --undo. Nothing has been stopped yet`;
    if (line !== said) report(line);
    said = line;
  }
  const { undo } = await update((record) => ({
    ...record,
    wantUndo: record.wantUndo.filter((one) => one !== node),
  }));
  if (undo === undefined) signal.throwIfAborted();
}

/** Brings back what the node had. The record must have an `undo`. The signal ends only the wait for other nodes. */
export async function undoOnNode(restore: RestoreOnNode, signal: AbortSignal): Promise<RestoreRecord> {
  const { node, controlPlane, data, update, report } = restore;
  const read = (): Promise<RestoreRecord> => update((record) => record);
  let record = await read();
  if (hasReached(record, node, 'undone')) return record;
  if (record.hasServed) {
    if (!hasReached(record, node, 'withdrawn')) {
      report('stopping the restored control plane');
      await controlPlane.stopApiServer();
      await controlPlane.stopEtcd();
      const copied = await data.copyPrevious(record);
      await update((old) => withWithdrawn(old, node, copied));
    }
    await waitForAll(restore, 'withdrawn', () => (signal.throwIfAborted(), read()));
    record = await update(withCopiesDecided);
  }
  report('bringing the previous data back');
  data.usePrevious(record.undo?.usesCopies === true);
  if (hasReached(record, node, 'stopping')) await controlPlane.startPrevious();
  return update((old) => withState(old, node, 'undone'));
}
