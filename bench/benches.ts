/** All benchmarks, in the order in which they run. List a new one here, and give it a section in `sections.ts`. */
import { backup, largeBackup } from './benches/backup.ts';
import { boot } from './benches/boot.ts';
import { commands } from './benches/commands.ts';
import { histories } from './benches/histories.ts';
import { hollowRoll, largeRoll } from './benches/hollow-roll.ts';
import { logs } from './benches/logs.ts';
import { monitoring } from './benches/monitoring.ts';
import { operations } from './benches/operations.ts';
import { pack } from './benches/pack.ts';
import { production } from './benches/production.ts';
import { roll } from './benches/roll.ts';
import { sandbox } from './benches/sandbox.ts';
import { start } from './benches/start.ts';
import { temporal } from './benches/temporal.ts';
import { watch } from './benches/watch.ts';
import type { Bench } from './bench.ts';

export const BENCHES: readonly Bench[] = [
  start,
  sandbox,
  boot,
  operations,
  production,
  watch,
  roll,
  hollowRoll,
  largeRoll,
  monitoring,
  logs,
  backup,
  largeBackup,
  pack,
  histories,
  temporal,
  commands,
];
