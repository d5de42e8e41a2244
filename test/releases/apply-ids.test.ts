/** What the operation id `services-ZONE` selects. `same-script.test.ts` uses it in the CLI and the library, and `apply-owners.test.ts` with several actors. */
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { WorkflowNotFoundError } from '@temporalio/client';
import { resolveApplyId } from '../../clients/runs/compat/apply-ids.ts';
import { currentUserIdentity } from '../../clients/runs/actor.ts';
import { findOperationRecord } from '../../clients/runs/records.ts';
import { OperationRequests } from '../../clients/slack/operation-requests.ts';
import { OperationHandle } from '../../clients/library/operation-handle.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { memoryCloud } from './memory-cloud.ts';

const [ID, SHOP, BANK] = ['services-zone03', 'services-zone03-shop', 'services-zone03-bank'];
const RUN = '0000000a';
const open = (workflowId) => ({ workflowId, status: { name: 'RUNNING' } });
const ended = (workflowId) => ({ workflowId, status: { name: 'COMPLETED' }, closeTime: new Date() });

/** @param workflows oldest first */
function temporalWith(...workflows) {
  const shared = {
    type: 'ApplyServices',
    runId: RUN,
    raw: {},
    searchAttributes: {
      [SEARCH_ATTRIBUTES.zone]: ['zone03'],
      [SEARCH_ATTRIBUTES.actor]: [currentUserIdentity()],
    },
  };
  const all = workflows.map((one, at) => ({ ...shared, ...one, startTime: new Date(at) }));
  const describe = async (id) =>
    all.find(({ workflowId }) => workflowId === id) ?? Promise.reject(new WorkflowNotFoundError('', id));
  return {
    options: { loadedDataConverter: { payloadCodecs: [] } },
    workflow: { list: () => all, getHandle: (id) => ({ describe: () => describe(id) }) },
  };
}

suite('services-ZONE', { concurrency: true }, () => {
  for (const [title, workflows, selected] of [
    ['an open release, not an earlier apply', [ended(ID), open(SHOP)], `${SHOP}.${RUN}`],
    ['the newest release', [ended(BANK), ended(ID), ended(SHOP)], `${SHOP}.${RUN}`],
    ['a newer apply of a services file', [open(SHOP), ended(ID)], `${ID}.${RUN}`],
    ['an open apply of a services file', [open(ID), open(SHOP)], `${ID}.${RUN}`],
  ] as const)
    test(`selects ${title}`, async () =>
      assert.equal(await resolveApplyId(temporalWith(...workflows), ID, 'control'), selected));

  test('selects no removal', () =>
    assert.rejects(
      resolveApplyId(temporalWith(open('remove-zone03-web')), ID, 'control'),
      /Cannot find operation/,
    ));

  test('finds a release that Temporal lists late', async (t) => {
    const client = temporalWith(ended(ID), open(SHOP));
    t.mock.method(client.workflow, 'list', () => [], { times: 1 });
    assert.equal(await resolveApplyId(client, ID, 'read'), `${SHOP}.${RUN}`);
  });

  test('controls none of several open releases', async () => {
    const client = temporalWith(open(BANK), open(SHOP));
    await assert.rejects(resolveApplyId(client, ID, 'control'), {
      expectation: new RegExp(`^one of ${SHOP} .*, ${BANK} `),
    });
    assert.equal(await resolveApplyId(client, ID, 'read'), `${SHOP}.${RUN}`);
  });

  test('is resolved in Slack', async (t) => {
    const { mock } = t.mock.method(OperationHandle.prototype, 'explain', () =>
      Promise.reject(new Error('explained')),
    );
    const requests = new OperationRequests(
      { client: temporalWith(ended(ID), open(SHOP)) },
      { mustBeListed: () => {} },
    );
    await assert.rejects(requests.explain(ID, 'U1'), /explained/);
    assert.equal(mock.calls[0].this.id, `${SHOP}.${RUN}`);
  });

  test('selects the newest record once Temporal has deleted the histories', async () => {
    const { clients, put } = memoryCloud();
    for (const workflowId of [ID, SHOP, 'services-zone04']) {
      const operation = `${workflowId}.${RUN}`;
      put(
        `operations/${operation}/1.json`,
        JSON.stringify({ operation, workflowId, type: 'ApplyServices', input: {}, startedAt: '', steps: [] }),
      );
    }
    assert.equal((await findOperationRecord(clients, 'store', ID)).workflowId, SHOP);
    assert.equal((await findOperationRecord(clients, 'store', `${ID}.${RUN}`)).workflowId, ID);
  });
});
