/**
 * Five operations get stuck in a zone without machines, and every place that a user looks at must name the cause: the
 * page of the Temporal UI that a notification links to, the dashboard (both in a browser), Slack and the CLI.
 */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import type { WorkflowHandle } from '@temporalio/client';
import { stringify } from 'yaml';
import { drainMutations } from '../../activities/node/drain-mutations.ts';
import { buildProgram } from '../../clients/cli/program.ts';
import { createInProcessCliRunner } from '../../clients/cli/servers/dashboard.ts';
import { serveDashboard } from '../../clients/dashboard/serve.ts';
import { Notifier } from '../../clients/notify/notifier.ts';
import { readNotificationReceivers } from '../../clients/notify/settings.ts';
import { SlackBot } from '../../clients/slack/bot.ts';
import { policySchema } from '../../clients/slack/policy.ts';
import { loadContext } from '../../connections/contexts.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { startCloud } from '../activities/emulator.ts';
import { runInProcess } from '../clients/cli/in-process.ts';
import { TemporalUiPage } from '../clients/cli/temporal-ui-page.ts';
import { SECRET, WebhookReceiver } from '../clients/cli/webhook-receiver.ts';
import { CHANNEL, SlackStandIn } from '../clients/slack/stand-in.ts';
import { skipWithout } from '../optional-tools.ts';
import { artifactPath } from '../runner/artifacts.ts';
import { deadlineMs, untilValue } from '../waiting.ts';
import { toyBundle } from '../workflows/toy-bundle.ts';
import { abort, runTool, TestApplication } from './applications.ts';
import { ServiceHarness, ZONE } from './harness.ts';
import { HollowDeployment } from './hollow-deployment.ts';
import { HollowService } from './hollow-service.ts';
import { deployment, hook, job } from './manifest-fixtures.ts';

type Lab = ServiceHarness<HollowZone>;

/** Only the drain uses this node, so that the other cases keep their pods. */
const SPARE = { machine: 'worker-2', instanceId: 'i-0cccccccccccccccc' };
const SPARE_NODE = `${SPARE.instanceId}.worker.zone.local`;
const USER = 'U0ALICE';
const SLOW = { onFailure: 'ask', options: { progressSeconds: 15, giveUpSeconds: 900 } };

async function releaseWithHook(lab: Lab, namespace: string, hookJob: object): Promise<WorkflowHandle> {
  return new TestApplication(lab, namespace).start(
    [deployment(namespace), hook(hookJob, 'pre-install,pre-upgrade')],
    SLOW,
  );
}

interface Case {
  readonly name: string;
  readonly start: (lab: Lab) => Promise<WorkflowHandle>;
  /** The words of Kubernetes, or the name of the object that the test has made. */
  readonly cause: RegExp;
  /** True if the operation asks a question, and false if it keeps waiting. */
  readonly asks: boolean;
}

const CASES: readonly Case[] = [
  {
    name: 'an image that cannot be pulled',
    cause: /registry\.invalid\/web:2.*no such host/,
    asks: true,
    start(lab) {
      const service = new HollowDeployment(lab, 'typo', 1);
      service.container = { image: 'registry.invalid/web:2' };
      return service.roll('2', { ...SLOW, options: { giveUpSeconds: 900 } });
    },
  },
  {
    name: 'a container that cannot start',
    cause: /CreateContainerConfigError: container has runAsNonRoot and image will run as root/,
    asks: false,
    start(lab) {
      const containers = [{ name: 'migrate', image: 'job:root', securityContext: { runAsNonRoot: true } }];
      const template = { spec: { restartPolicy: 'Never', containers } };
      return releaseWithHook(lab, 'shop', job('migrate', 'root', { template }));
    },
  },
  {
    name: 'a pod without room',
    cause: /Insufficient cpu/,
    asks: false,
    async start(lab) {
      // The zone has two nodes with 100 CPUs each.
      const sized = (tag: string) => ({
        containers: [{ name: 'web', image: `web:${tag}`, port: 8080, resources: { cpu: 60 } }],
      });
      const service = new HollowService(lab, 'large', 2);
      await service.deploy('1', sized('1'));
      return service.roll('2', { ...SLOW, with: sized('2') });
    },
  },
  {
    name: 'a hook that hangs',
    cause: /last check: .*backfill/,
    asks: false,
    start: (lab) => releaseWithHook(lab, 'billing', job('backfill', 'never-ready')),
  },
  { name: 'a disruption budget', cause: /keep-one/, asks: true, start: drainAgainstBudget },
];

async function drainAgainstBudget(lab: Lab): Promise<WorkflowHandle> {
  const app = new TestApplication(lab, 'queue');
  const { machine, instanceId } = SPARE;
  const node = SPARE_NODE;
  const labels = { app: 'broker' };
  await app.kubectlApply([
    deployment('broker', { labels, spec: { replicas: 1 }, pod: { nodeName: node } }),
    {
      apiVersion: 'policy/v1',
      kind: 'PodDisruptionBudget',
      metadata: { name: 'keep-one' },
      spec: { minAvailable: 1, selector: { matchLabels: labels } },
    },
  ]);
  await app.kubectl('wait', 'pdb/keep-one', '--for=jsonpath={.status.currentHealthy}=1', '--timeout=120s');
  const { uid } = (await app.get('node', node)).metadata;
  const plan = { zone: ZONE, machine, node, instanceId, uid, withoutSurge: [], ready: true, blocked: [] };
  return lab.client.workflow.start('ToyDrain', {
    taskQueue: TASK_QUEUES.workflows,
    workflowId: `remove-${machine}`,
    args: [
      { actor: 'alice', environment: 'example.com', zone: ZONE, onFailure: 'ask', plan, deadlineMs: 10_000 },
    ],
  });
}

async function openZone(t: TestContext, uiPort: number): Promise<Lab> {
  const zone = await HollowZone.make();
  zone.workers.push({ ...zone.workers[0]!, ...SPARE });
  const workflows = toyBundle('test/workflows/toys-drain.ts');
  const lab = await ServiceHarness.open(zone, { uiPort, workflows, activitiesOf: drainMutations });
  t.after(() => lab.close());
  const flags = ['--leader-elect=false', '--secure-port=0', '--controllers=disruption-controller'];
  await zone.run('kube-controller-manager', [`--kubeconfig=${zone.kubeconfig}`, ...flags]);
  // Neither a plan nor the scheduler places pods on it.
  zone.workers.pop();
  const spec = { providerID: `aws:///a/${SPARE.instanceId}`, unschedulable: true };
  await runTool(zone, 'kubectl', ['patch', 'node', SPARE_NODE, '-p', JSON.stringify({ spec })]);
  return lab;
}

/** Points this process at the zone's Temporal server. Returns a notifier that sends to `webhook`. */
async function useContext(t: TestContext, lab: Lab, ui: string, webhook: object): Promise<Notifier> {
  const cloud = await startCloud();
  const home = mkdtempSync(join(tmpdir(), 'zonewright-causes-'));
  t.after(() => cloud.stop().finally(() => rmSync(home, { recursive: true })));
  const context = {
    temporal: { address: lab.address, namespace: 'default', ui },
    aws: cloud.aws,
    store: { bucket: await cloud.bucket('blocked-causes') },
    environment: { name: 'prod', domain: 'prod.example.com' },
  };
  mkdirSync(join(home, 'contexts'));
  writeFileSync(join(home, 'contexts/prod.yaml'), stringify(context));
  const events = ['blocked', 'question'];
  writeFileSync(join(home, 'notify.yaml'), stringify({ receivers: { pager: { webhook, events } } }));
  Object.assign(process.env, { ZONEWRIGHT_HOME: home, ZONEWRIGHT_CONTEXT: 'prod' });
  return new Notifier({
    session: { client: lab.client, context: loadContext() },
    aws: cloud.clients,
    receivers: await readNotificationReceivers(join(home, 'notify.yaml'), { HOOK_SECRET: SECRET }),
    log: () => undefined,
  });
}

async function startSlack(lab: Lab): Promise<{ slack: SlackStandIn } & AsyncDisposable> {
  const slack = await SlackStandIn.open();
  const bot = new SlackBot({
    session: { client: lab.client, context: loadContext() },
    settings: {
      botToken: slack.token,
      delivery: { kind: 'http', port: 0, signingSecret: slack.signingSecret },
      policy: policySchema.parse({ channel: CHANNEL, rules: [{ users: [USER], decide: ['*'] }] }),
      apiUrl: `${slack.url}/api/`,
    },
    commands: [],
    tool: (name) => Promise.reject(new Error(`no case needs "${name}"`)),
    log: () => undefined,
    recordedSteps: () => Promise.resolve(undefined),
    spaceMs: 5,
  });
  slack.botUrl = `http://127.0.0.1:${await bot.start()}`;
  return { slack, [Symbol.asyncDispose]: () => bot.stop().then(() => slack.close()) };
}

const skip = await skipWithout('chromium');

test(
  'the cause of a blocked operation is on the first page',
  { skip, timeout: deadlineMs(500) },
  async (t) => {
    const uiPort = await findFreeLocalPort();
    const lab = await openZone(t, uiPort);
    const pager = await WebhookReceiver.open(t);
    const notifier = await useContext(t, lab, `http://127.0.0.1:${uiPort}`, pager.settings);
    const handles = await Promise.all(CASES.map(({ start }) => start(lab)));
    const pageOf = (id: string) => pager.received.find(({ body }) => body.operation?.id === id)?.body;
    const unreported = async (): Promise<string[]> => {
      await notifier.poll();
      return handles.map(({ workflowId }) => workflowId).filter((id) => !pageOf(id));
    };
    await untilValue(unreported, ({ length }) => length === 0, 180, 2_000);
    await using bot = await startSlack(lab);
    const { slack } = bot;
    const { server, url } = await serveDashboard(createInProcessCliRunner(buildProgram), 0);
    t.after(() => server.close().closeAllConnections());
    const ui = await TemporalUiPage.open(t);
    await ui.page.goto(url);
    const cards = await ui.page.locator('article.blocked').allInnerTexts();

    for (const [at, { name, cause, asks }] of CASES.entries())
      await t.test(name, async () => {
        const id = handles[at]?.workflowId ?? '';
        const deadline = asks ? /if unanswered by \S+ /i : /until \S+ .*; then you are asked/;
        const assertExplains = (where: string, text = ''): void => {
          for (const wanted of [cause, deadline, /you can: .*abort/])
            assert.match(text, wanted, `${where}: ${text}`);
        };
        const { text, details = [], link = '' } = pageOf(id) ?? assert.fail();
        assert.match(text, cause);
        assertExplains('the notification', details.join('\n'));
        assertExplains('op explain', (await runInProcess('op', 'explain', id)).stdout);
        assertExplains(
          'the dashboard',
          cards.find((card) => card.startsWith(id)),
        );

        const isPaged = ({ subtype }: { subtype?: string }): boolean => subtype === 'thread_broadcast';
        const message = () => slack.board.find(({ metadata }) => metadata?.event_payload['id'] === id);
        const replies = async () => (message() ? slack.threadOf(message()!) : []);
        assert.match(
          (await untilValue(replies, (all) => all.some(isPaged))).find(isPaged)?.text ?? '',
          cause,
        );
        assert.match(JSON.stringify(message()?.blocks), cause);
        assert.ok(JSON.stringify(message()?.blocks).includes(`<${link}|`));
        await slack.command(`explain ${id}`, { user: USER });
        await untilValue(
          () => JSON.stringify(slack.responses.at(-1) ?? ''),
          (reply) => reply.includes(id) && cause.test(reply),
        );

        await ui.page.goto(link);
        const shown = await ui.readCurrentDetails(cause);
        await ui.page.screenshot({ path: artifactPath(`blocked-${id}.png`) });
        assert.match(shown, asks ? /has no answer by \S+ \S+ UTC/ : deadline);
        assert.match(shown, /^\s*blocked[^]*Send a Signal[^]*abort/);
        assert.ok(await ui.isVisibleInDetails(cause), 'a user need not scroll');
      });

    // The watch for the cause must not hold up the way out.
    await Promise.all(handles.map(abort));
  },
);
