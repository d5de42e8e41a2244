/** A service under load on machines that get too little CPU time. */
import assert from 'node:assert/strict';
import { existsSync, writeFileSync } from 'node:fs';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { good } from '../system/cli.ts';
import { Recording } from './recording.ts';
import { sharedZone, ZONE } from './shared-zone.ts';
import { removeAll, versionFile } from './web-service.ts';

const SECONDS = 30;

let machines;
before(async () => {
  machines = await sharedZone();
  await good('service', 'apply', versionFile('starved'), '--zone', ZONE, '--yes', '--soak', '1s');
});
after(() => removeAll(machines.get('border-0')));

/** Limits a machine to a percentage of one core, or lifts the limit. */
function limitCpu(name, percent) {
  const cgroup = `zonewright-${machines.get(name).id}`;
  const version1 = `/sys/fs/cgroup/cpu/${cgroup}/cpu.cfs_quota_us`;
  const quota = percent && percent * 1_000;
  if (existsSync(version1)) writeFileSync(version1, `${quota ?? -1}`);
  else {
    writeFileSync('/sys/fs/cgroup/cgroup.subtree_control', '+cpu');
    writeFileSync(`/sys/fs/cgroup/${cgroup}/cpu.max`, `${quota ?? 'max'}`);
  }
}

async function starve(t, names) {
  const recording = await Recording.start(machines.get('border-0'));
  try {
    for (const name of names) limitCpu(name, 1);
    await sleep(SECONDS * 1_000);
  } finally {
    for (const name of names) limitCpu(name, undefined);
  }
  await sleep(8_000);
  const { report, samples } = await recording.stop();
  const routed = samples.map(({ announced }) => announced);
  t.diagnostic(
    `${report.failed} of ${report.sent} requests failed; at least ${Math.min(...routed)} instances were routed`,
  );
  // A router that had dropped every instance would answer 503.
  assert.deepEqual(
    Object.keys(report.errors).filter((error) => error !== 'no answer in time'),
    [],
  );
  return routed;
}

test('starved routers, agents and etcd drop no healthy instance', async (t) => {
  assert.deepEqual(new Set(await starve(t, ['border-0', 'director-0'])), new Set([5]));
});

test('starved instances may be deregistered, but never all of them, and they return', async (t) => {
  const routed = await starve(t, ['worker-0', 'worker-1']);
  assert.deepEqual([Math.min(...routed) > 0, routed.at(-1)], [true, 5]);
});
