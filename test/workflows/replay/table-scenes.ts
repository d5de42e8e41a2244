/** Records the paths that need a fault, from the cases of the decision tables and of the zone watch's test. */
import { writeHistory } from './histories.ts';
import { historiesOfTests } from './table-histories.ts';

/** By test file: the name of each history, and the title of the test that leaves it. */
const SCENES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'decisions/node-roll': {
    'NodeRoll-in-its-window': 'succeeds when it has to wait for its window',
    'NodeRoll-retried': 'succeeds when a failed action is retried',
    'NodeRoll-skipped': 'fails with GateFailed when a node is skipped',
    'NodeRoll-never-returned': 'fails with GaveUp when a node never returns',
    'NodeRoll-aborted': 'fails with Aborted when it is aborted during a drain',
  },
  'decisions/border-fallback': {
    'UpdateZone-border-fell-back': 'fails with GaveUp when its router never loads the routes',
    'UpdateZone-missing-machines':
      'succeeds when the only director is missing too, so that the border is registered after it',
    'NodeReplace-fell-back':
      'fails with GaveUp when the recorded settings are untried, and the director does not come up',
    'MigrateZone-fell-back':
      'fails with GaveUp when the border does not come up, and the zone gets its previous image and zone proxy back',
  },
  'decisions/node-replace': {
    'NodeReplace-restarted': 'a repair restarts a director that hangs',
  },
  'decisions/update-beside-repairs': {
    'UpdateZone-passed-by-a-repair':
      'plans again before its next machine if a repair has passed during its changes in place',
  },
  'decisions/update-waves': {
    'UpdateZone-after-a-restore': 'stops if etcd was restored while it waited at check 1',
  },
  'decisions/release-application': {
    'ApplyServices-service-withdrawn': 'succeeds when its commit deletes a Service',
    'ApplyServices-route-failed': 'fails with GateFailed when a route fails in the soak',
  },
  'decisions/etcd-backup-restore': {
    'EtcdBackupRestore-revived':
      'fails with CloudRefused when a scheduled backup fails after a restore of the database',
  },
  watch: {
    'ZoneWatch-tried-again': 'tries a failed repair again, and forgets the failure once the machine runs',
    'ZoneWatch-asked': 'asks beyond the daily limit, and withdraws the question once the machine is back',
  },
};

export async function recordTables(): Promise<void> {
  for (const [file, scenes] of Object.entries(SCENES)) {
    const histories = await historiesOfTests(`test/workflows/${file}.test.ts`, Object.values(scenes));
    for (const [name, title] of Object.entries(scenes)) {
      const found = histories.find((one) => one.name === `${name.split('-')[0]} in "${title}"`);
      if (found === undefined) throw new Error(`Cannot record ${name}: ${file} has no test "${title}"`);
      // The time-skipping server leaves the workflow id out of the first event.
      found.history.events[0]!.workflowExecutionStartedEventAttributes!.workflowId = found.workflowId;
      console.log(writeHistory(name, found.history));
    }
  }
}
