/** All benchmarks, in the order in which they run. List a new one here, and give it a section in `sections.ts`. */
import { backup } from './benches/backup.ts';
import { badRelease } from './benches/bad-release.ts';
import { bake } from './benches/bake.ts';
import { commands } from './benches/commands.ts';
import { hollowRoll, largeRoll } from './benches/hollow-roll.ts';
import { limits } from './benches/limits.ts';
import { largeLoad, load } from './benches/load.ts';
import { openSnapshot } from './benches/open-snapshot.ts';
import { operations } from './benches/operations.ts';
import { start } from './benches/start.ts';
import { waves } from './benches/waves.ts';
import type { Bench } from './bench.ts';
import { attachedBackup } from './benches/attached-backup.ts';
import { application } from './benches/application.ts';
import { autoscaling } from './benches/autoscaling.ts';
import { scalingDecision } from './benches/scaling-decision.ts';
import { assessment } from './benches/assessment.ts';
import { clusterRestore } from './benches/cluster-restore.ts';
import { nodeRoll } from './benches/node-roll.ts';
import { nodeRollPlan } from './benches/node-roll-plan.ts';
import { ingress } from './benches/ingress.ts';

export const BENCHES: readonly Bench[] = [
  start,
  commands,
  operations,
  bake,
  hollowRoll,
  largeRoll,
  waves,
  autoscaling,
  scalingDecision,
  badRelease,
  application,
  ingress,
  backup,
  attachedBackup,
  clusterRestore,
  nodeRoll,
  nodeRollPlan,
  assessment,
  openSnapshot,
  limits,
  load,
  largeLoad,
];
