/** Rounds about the zone's only border and its only director, and its growth to two borders and three directors. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually, until } from '../../waiting.ts';
import { terminate } from '../../zone/recovery-checks.ts';
import { assertAnswers } from './checker.ts';
import { mustRun, read, record, running, ZONE } from './commands.ts';
import { complete, control, follow, noQuestion, settle, start } from './operator.ts';
import { variants } from './variants.ts';

/** About the length of the history of a border's replacement. */
export const BORDER_EVENTS = 190;

export const onlyBorder = variants(
  { verb: ['abort', 'pause'] },
  ({ verb }) => `the replacement of the only border gets "op ${verb}"`,
  async (day, { verb }) => {
    await day.mayLose(180, 'the only border is replaced');
    const id = await start(`node replace ${ZONE} border-0`);
    await control(id, verb, day.drawNumber(1, BORDER_EVENTS));
    if (verb === 'abort') assert.notEqual((await follow(day, id, { seconds: 300 })).state, 'failed');
    const serves = async () => {
      // The old border may answer for a moment while it is being terminated.
      for (let checks = 0; checks < 10; checks++) {
        await assertAnswers(day.model, 'web');
        await sleep(1_000);
      }
    };
    // No user resumes or repairs anything before the zone serves again.
    await eventually(serves, verb === 'abort' ? 20 : 180, 1_000);
    if (verb === 'pause') assert.equal((await follow(day, id, { seconds: 300 })).state, 'done');
    await settle(day);
  },
);

export const onlyDirector = variants(
  {},
  () => 'the only director is terminated, and the watch restores the zone',
  async (day) => {
    await complete(day, `zone update ${day.zone.file({ selfReplace: { afterSeconds: 5, restore: true } })}`);
    await day.writeSecret();
    await mustRun(`etcd backup ${ZONE}`);
    const [[, director]] = await running('director');
    const lostAt = new Date();
    record(`aws ec2 terminate-instances --instance-ids ${director.id}`);
    await terminate([director]);
    const startedByWatch = async () =>
      (await read(`op list --actor watch:${ZONE} --since ${lostAt.toISOString()} --json`)).operations;
    const { id } = await until('the watch to act', 120, async () => (await startedByWatch())[0], 3_000);
    await follow(day, id, { choose: noQuestion, seconds: 300 });
    record(`# restored ${Math.round((Date.now() - lostAt) / 1_000)} s after the loss`);
    await settle(day);
    const { done, off } = (await read(`zone show ${ZONE} --json`)).watched;
    assert.deepEqual([done.length, off], [1, []]);
    assert.deepEqual(
      (await startedByWatch()).map(({ type, state }) => [type, state]),
      [['EtcdRestore', 'done']],
    );
  },
);

export const growth = {
  title: 'the zone gets a second border, three directors and a watch',
  async play(day) {
    day.zone.file({ 'border.count': 2, 'director.count': 3, selfReplace: { afterSeconds: 15, most: 20 } });
    Object.assign(day.model, { borders: 2, directors: 3 });
    await complete(day, `zone update ${day.zoneFile}`);
    await settle(day);
  },
};
