/**
 * Runs as `zonewright-join.service` from every boot of a zone's machine, and keeps running to follow key rotations.
 * systemd restarts it if it fails.
 */
import { readFileSync } from 'node:fs';
import { JoinReport } from './join/report.ts';
import { joinAndFollowRotations } from './join/rotation.ts';
import { ensureMachineConfig } from './join/user-data.ts';
import { MachineFiles } from './host/files.ts';
import { readMachineMetadata, readUserData } from './host/metadata.ts';
import { openStoreDirectOrViaRelay } from './host/relayed-store.ts';
import { journalOfUnit, systemd } from './host/systemd.ts';

const files = new MachineFiles('/');
const report = new JoinReport(readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim(), files);
try {
  if (await ensureMachineConfig(files, readUserData))
    await joinAndFollowRotations({
      files,
      systemd,
      report,
      readFacts: readMachineMetadata,
      openStore: openStoreDirectOrViaRelay,
      readUnitLog: journalOfUnit,
      pollMs: 1000,
      healthMs: 300_000,
    });
} catch (error) {
  await report.fail(error);
  process.exitCode = 1;
}
