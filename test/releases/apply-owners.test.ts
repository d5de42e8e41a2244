/** Whose apply the id `services-ZONE` selects, on a real Temporal server. No worker runs, so an apply is open until the test ends it. */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import type { TestWorkflowEnvironment } from '@temporalio/testing';
import { LibraryConnection } from '../../clients/library/connection.ts';
import { publicOperation } from '../../clients/library/operation.ts';
import { resolveApplyId } from '../../clients/runs/compat/apply-ids.ts';
import type { TemporalSession } from '../../connections/session.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { describeOperation } from '../../planning/runs/operations.ts';
import { realServer } from '../workflows/toy-runtime.ts';

let env: TestWorkflowEnvironment;
let zones = 0;
before(async () => {
  env = await realServer();
});
after(() => env.teardown());

/**
 * Plays events in a new zone, and returns its `services-ZONE`. In an event, `ID` stands for that id. `ann starts ID` writes what
 * version 0.5.0 wrote. `ann starts ID as arn` is a start whose actor was verified under another name.
 */
async function play(events: string, zone = `zone${10 + zones++}`): Promise<string> {
  const id = `services-${zone}`;
  for (const event of events.replaceAll('ID', id).split(', ')) {
    const [subject = '', verb, workflowId = '', , verified] = event.split(' ');
    if (verb === 'ends') await env.client.workflow.getHandle(subject).terminate();
    else
      await env.client.workflow.start('ApplyServices', {
        workflowId,
        taskQueue: 'without-workers',
        searchAttributes: {
          [SEARCH_ATTRIBUTES.zone]: [zone],
          [SEARCH_ATTRIBUTES.actor]: [verified ?? subject],
        },
        ...((verified ?? workflowId.includes('_')) && {
          memo: { intent: { locks: { part: 'services' }, actor: subject } },
        }),
      });
  }
  return id;
}

/** The workflow id that ann's use of `id` selects, or `refused`. */
async function selected(id: string, use: 'read' | 'control'): Promise<string> {
  try {
    const name = await resolveApplyId(env.client, id, use, 'ann');
    return (await describeOperation(env.client, name)).id.replace(id, 'ID');
  } catch (error) {
    assert.match(String(error), /Cannot tell which operation/);
    return 'refused';
  }
}

suite("ann's services-ZONE", { concurrency: true }, () => {
  for (const [events, control, read] of [
    ['ann starts ID-shop', 'ID-shop', 'ID-shop'],
    ['ann starts ID-shop as arn', 'ID-shop', 'ID-shop'],
    ['ann starts ID-shop, bob starts ID-bank', 'ID-shop', 'ID-shop'],
    ['ann starts ID-shop, bob starts ID, ID ends', 'ID-shop', 'ID-shop'],
    ['ann starts ID, bob starts ID-bank', 'ID', 'ID'],
    ['bob starts ID-bank', 'refused', 'ID-bank'],
    ['ann starts ID, ID ends, bob starts ID-bank', 'refused', 'ID'],
    ['ann starts ID-shop, ID-shop ends, bob starts ID-bank', 'refused', 'ID-shop'],
    ['bob starts ID, ann starts ID_web, ID_web ends', 'refused', 'ID_web'],
    ['bob starts ID, ann starts ID-shop', 'refused', 'ID-shop'],
    ['ann starts ID-shop, bob starts ID, ID-shop ends', 'refused', 'ID-shop'],
    // An approver uses the id that bob's command has printed.
    ['bob starts ID', 'ID', 'ID'],
    ['ann starts ID-shop, ID-shop ends, bob starts ID', 'ID', 'ID'],
  ] as const)
    test(`after "${events}" controls ${control} and reads ${read}`, async () => {
      const id = await play(events);
      assert.deepEqual(await Promise.all([selected(id, 'control'), selected(id, 'read')]), [control, read]);
    });

  test("is refused by each of the library's controls, with the id to use", async () => {
    const id = await play('ann starts ID, ID ends, bob starts ID-bank');
    const session = { client: env.client } as TemporalSession;
    const operation = publicOperation(new LibraryConnection(session, 'ann', assert.fail), id);
    const controls = [operation.abort(), operation.pause(), operation.resume(), operation.answer('retry')];
    const expected = { message: /another actor started every open release/ };
    await Promise.all(controls.map((control) => assert.rejects(control, expected)));
    await assert.rejects(resolveApplyId(env.client, id, 'control', 'ann'), {
      expectation: `one of ${id}-bank (started by bob)`,
    });
  });

  test('does not control an apply that takes the id after it was resolved', async () => {
    const id = await play('ann starts ID, ID ends', 'zone03');
    const name = await resolveApplyId(env.client, id, 'control', 'ann');
    await play('bob starts ID', 'zone03');
    assert.equal((await describeOperation(env.client, name)).actor, 'ann');
  });
});
