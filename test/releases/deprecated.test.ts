/** The deprecated forms from 0.1.0 still work, print a note, and are hidden from help. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { suite, test, type TestContext } from 'node:test';
import { WorkflowNotFoundError, type Client } from '@temporalio/client';
import { retentionMutations } from '../../activities/etcd/retention-mutations.ts';
import { listCompletions } from '../../clients/cli/shell/completion.ts';
import { buildProgram } from '../../clients/cli/program.ts';
import { flattenCommands } from '../../clients/cli/run.ts';
import { describeWorkflow } from '../../planning/runs/describe.ts';
import { parseStartOptions } from '../../clients/runs/start-options.ts';
import { readServices } from '../../planning/services/read-services.ts';
import { readSlackPolicy } from '../../clients/slack/policy.ts';
import * as fields from '../../planning/compat/json-fields.ts';
import {
  loadContext,
  borderTemporalEndpoint,
  temporalUiLink,
  type ZonewrightContext,
} from '../../connections/contexts.ts';
import { zoneDnsRecordEntries } from '../../domain/discovery/names.ts';
import type { Backup } from '../../domain/etcd/catalogue.ts';
import { operations } from '../../domain/operations.ts';
import {
  migrateDeprecatedInput,
  extractInlineServicesSpec,
  inputDeprecationNotes,
} from '../../domain/compat/deprecated-inputs.ts';
import { parse } from '../../domain/input/parse.ts';
import {
  buildChangeRequest,
  planServiceChangeOrThrow,
  type ServiceChange,
} from '../../domain/plans/service/change.ts';
import { MACHINE_NAMES_RESERVED } from '../../domain/compat/deprecated-services.ts';
import { zoneStateOf } from '../../domain/services/state/zone-state.ts';
import { rollOptionsSchema } from '../../domain/services/spec/roll-options.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { planUpdate } from '../../domain/plans/zone/update.ts';
import { withImpliedLockManagerQueue } from '../../workers/compat/deprecated-hosts.ts';
import { inActivity } from '../activities/run-handler.ts';
import { createTestUser } from '../clients/cli/cli.ts';
import { runInProcess } from '../clients/cli/in-process.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { memoryCloud } from './memory-cloud.ts';
import { exampleUser } from './samples.ts';
import { RELEASES, ROOT } from './surface.ts';

const sample = (path: string): string => join(RELEASES, '0.1.0', path);

/** Returns a function that gives what has been written to stderr since this call. */
function captureStderr(t: TestContext): () => string {
  const { mock } = t.mock.method(process.stderr, 'write', () => true);
  return () => mock.calls.map((call) => String(call.arguments[0])).join('');
}

/** The arguments and options that a command's action receives. The action itself does not run. */
async function received(...args: string[]): Promise<{ argument: unknown; options: Record<string, unknown> }> {
  const program = buildProgram();
  let found = { argument: undefined as unknown, options: {} };
  for (const command of flattenCommands(program).filter(({ commands }) => commands.length === 0))
    command.action(() => void (found = { argument: command.processedArgs[0], options: command.opts() }));
  await program.parseAsync(args, { from: 'user' });
  return found;
}

suite('commands', () => {
  test('op list --state takes an outcome', async (t) => {
    const stderr = captureStderr(t);
    assert.equal((await received('op', 'list', '--state', 'waiting')).options['state'], 'waiting');
    assert.equal(stderr(), '');
    for (const outcome of ['done', 'failed', 'cancelled', 'terminated', 'timed out']) {
      const { options } = await received('op', 'list', '--state', outcome);
      assert.deepEqual([options['outcome'], options['state']], [outcome, undefined]);
    }
    assert.match(stderr(), /^deprecated: "op list --state done": use --outcome$/m);
    assert.match(
      (await runInProcess('op', 'list', '--state', 'asleep')).stderr,
      /Allowed choices are running, /,
    );
  });

  test('service list takes --zone', async (t) => {
    const stderr = captureStderr(t);
    assert.equal((await received('service', 'list', '--zone', 'zone03')).argument, 'zone03');
    assert.match(stderr(), /^deprecated: "service list --zone/);
    const both = await runInProcess('service', 'list', 'zone04', '--zone', 'zone03');
    assert.deepEqual(
      [both.code, both.stderr.split('\n')[0]],
      [2, 'error: --zone zone03 contradicts the zone argument zone04'],
    );
  });

  test('op skip takes an operation and a reason', async (t) => {
    const stderr = captureStderr(t);
    const { argument, options } = await received('op', 'skip', 'join-zone03', '--reason', 'known');
    assert.deepEqual([argument, options['reason']], ['join-zone03', 'known']);
    assert.match(stderr(), /^deprecated: "op skip"/);
  });

  test('help and completion show none of them', async () => {
    assert.doesNotMatch((await runInProcess('op', '--help')).stdout, /skip/);
    assert.doesNotMatch((await runInProcess('op', 'list', '--help')).stdout, /--state[^)]*"done"/);
    assert.doesNotMatch((await runInProcess('service', 'list', '--help')).stdout, /--zone/);
    assert.doesNotMatch(JSON.stringify(await listCompletions(buildProgram(), ['op', ''])), /skip/);
    assert.doesNotMatch(
      JSON.stringify(await listCompletions(buildProgram(), ['service', 'list', '--'])),
      /--zone/,
    );
  });

  test('--on-failure takes each choice', () => {
    for (const onFailure of ['ask', 'keep', 'roll-back'])
      assert.deepEqual(
        parseStartOptions((name) => (name === 'on-failure' ? onFailure : undefined)),
        { onFailure },
      );
  });

  test('a proof is found by an id with a dot', async (t) => {
    captureStderr(t);
    const dotted = 'prove-zone03-backup-zone03.69300b96';
    const clientWith = (known: string): Client => {
      const describe = async (workflowId: string): Promise<object> => {
        if (workflowId !== known) throw new WorkflowNotFoundError('not found', workflowId, undefined);
        return { workflowId, raw: {} };
      };
      return {
        workflow: { getHandle: (id: string) => ({ describe: () => describe(id) }) },
      } as unknown as Client;
    };
    for (const known of [dotted, 'prove-zone03-backup-zone03-69300b96'])
      assert.equal((await describeWorkflow(clientWith(known), dotted)).workflowId, known);
    await assert.rejects(describeWorkflow(clientWith('other'), dotted), /Cannot find operation/);
  });

  test('clients/worker-health.ts runs the health check', () => {
    const { status, stderr } = spawnSync(process.execPath, [join(ROOT, 'clients/worker-health.ts'), 'none'], {
      encoding: 'utf8',
    });
    assert.equal(status, 2);
    assert.match(stderr, /^deprecated: clients\/worker-health\.ts.*\nerror: cannot check "none"/);
  });
});

suite('contexts and policies', () => {
  /** The context of the old docker-compose.yml, with the setting that its refusal names. */
  function composeContext(t: TestContext): ZonewrightContext {
    const { folder } = createTestUser(t);
    const before = process.env;
    t.after(() => (process.env = before));
    process.env = { ...before, ...exampleUser(folder) };
    const text = readFileSync(sample('files/context/docker-compose.yaml'), 'utf8');
    writeFileSync(
      join(folder, 'contexts/compose.yaml'),
      text.replace('temporal:\n', 'temporal:\n  plaintext: true\n'),
    );
    return loadContext('compose');
  }

  test('borders dial temporal.fromMachines, unless there is a proxy', (t) => {
    const context = composeContext(t);
    assert.equal(borderTemporalEndpoint(context).address, 'temporal.example.com:7233');
    const zoneProxy = { address: 'proxy:7234', listen: '0.0.0.0:7234', certFile: 'a', keyFile: 'b' };
    assert.equal(borderTemporalEndpoint({ ...context, zoneProxy }).address, 'proxy:7234');
  });

  test('an aws worker hosts the keeper only with a context of 0.1.0', (t) => {
    const stderr = captureStderr(t);
    const old = composeContext(t);
    const current = loadContext('example');
    assert.deepEqual(withImpliedLockManagerQueue(['aws'], old), ['aws', 'keeper']);
    assert.deepEqual(withImpliedLockManagerQueue(['pki'], old), ['pki']);
    assert.deepEqual(withImpliedLockManagerQueue(['aws'], current), ['aws']);
    assert.deepEqual(withImpliedLockManagerQueue(['workflows', 'aws', 'pki'], current), [
      'workflows',
      'aws',
      'pki',
    ]);
    assert.match(stderr(), /unless a Temporal worker runs the "keeper" role/);
  });

  test("links use the Slack policy's temporalUi, unless the context has a UI", (t) => {
    const stderr = captureStderr(t);
    const { temporalUi } = readSlackPolicy(sample('files/slack-policy/docs-slack-2.yaml'));
    assert.match(stderr(), /^deprecated: "temporalUi"/);
    const context = composeContext(t);
    const run = { id: 'a', runId: 'b' };
    assert.match(
      temporalUiLink(context, run, temporalUi) ?? '',
      /^https:\/\/temporal\.example\.com\/namespaces\//,
    );
    const withUi = { ...context, temporal: { ...context.temporal, ui: 'https://ui.example.com' } };
    assert.match(temporalUiLink(withUi, run, temporalUi) ?? '', /^https:\/\/ui\.example\.com\//);
  });
});

suite('workflow inputs', () => {
  const inputOf = (type: string): Record<string, unknown> =>
    JSON.parse(readFileSync(sample(`inputs/${type}.json`), 'utf8')) as Record<string, unknown>;

  test('"under" is ignored, and an unknown field is still refused', () => {
    const read = (more: object): unknown =>
      parse(
        operations.NodeJoin.input,
        migrateDeprecatedInput('NodeJoin', { ...inputOf('NodeJoin'), ...more }),
        'it',
      );
    assert.deepEqual(read({ under: 'create-zone03' }), read({}));
    assert.throws(() => read({ over: 'create-zone03' }), /over: .* no such key/);
  });

  test('each deprecated field gives a note, and an input without one gives none', () => {
    const noted = (type: string, input: unknown): string[] =>
      inputDeprecationNotes(type, input).map((note) => /^"(.+?)" in the input of /.exec(note)?.[1] ?? note);
    assert.deepEqual(noted('NodeJoin', { ...inputOf('NodeJoin'), under: 'create-zone03' }), ['under']);
    assert.deepEqual(noted('BakeAmi', inputOf('BakeAmi')), ['content.rootDevice', 'content.recipe.test']);
    assert.deepEqual(noted('ApplyServices', inputOf('ApplyServices')), ['services']);
    const folder = join(RELEASES, '0.2.0/inputs');
    for (const file of readdirSync(folder))
      assert.deepEqual(
        noted(basename(file, '.json'), JSON.parse(readFileSync(join(folder, file), 'utf8'))),
        [],
      );
    assert.deepEqual(noted('BakeAmi', null), []);
  });

  test('services in the input become their hash, and invalid ones are refused', () => {
    const input = inputOf('ApplyServices');
    const inline = extractInlineServicesSpec(input);
    assert.deepEqual(Object.keys(JSON.parse(inline?.text ?? '') as object), ['web']);
    assert.deepEqual(migrateDeprecatedInput('ApplyServices', input), { ...input, services: inline?.digest });
    assert.throws(
      () => migrateDeprecatedInput('ApplyServices', { services: { web: { containers: 1 } } }),
      /web\.containers/,
    );
  });

  test("a backup with its own retention deletes only what neither that nor the zone's rules keep", async () => {
    const { clients, put } = memoryCloud();
    const original = 'backup-zone03.b3328d7d';
    const days = [1, 2, 3, 4, 5];
    for (const file of ['backup.json', 'snapshot.json', `proofs/${original}-5.json`]) {
      const text = readFileSync(sample(`stored/store/zones/zone03/backups/${original}/${file}`), 'utf8');
      for (const day of days) {
        const dated = text
          .replaceAll(original, `day-${day}`)
          .replaceAll(/(?<!"zoneCreatedAt": ?")\d{4}-\d\d-\d\dT/g, `2020-01-0${day}T`);
        put(`zones/zone03/backups/day-${day}/${file}`, dated);
        if (file === 'snapshot.json') put(JSON.parse(dated).key, '');
      }
    }
    const none = { last: 0, hourly: 0, daily: 0, weekly: 0 };
    put('zones/zone03/backups/retention.json', JSON.stringify({ format: 1, rules: { ...none, last: 2 } }));
    const retain = (rules: typeof none): Promise<unknown> =>
      inActivity(() =>
        retentionMutations(clients)['backup.retainAtLeast']({ bucket: 'store', zone: 'zone03', rules }),
      );
    assert.deepEqual(await retain({ ...none, daily: 4 }), { removed: ['day-1'] });
    assert.deepEqual(await retain(none), { removed: ['day-2', 'day-3'] });
  });
});

const APP = { name: 'app', image: 'app:1', port: 80 };
const manifest = activeZone().manifest!;

interface PlanOptions {
  readonly hostVolumes?: string[];
  readonly known?: readonly string[];
}

function plan(service: string, described: object, { hostVolumes, known }: PlanOptions = {}): ServiceChange {
  const spec = parse(servicesSchema, { [service]: described }, 'services.yml')[service]!;
  const ground = zoneStateOf({ ...manifest, spec: { ...manifest.spec, hostVolumes } }, undefined);
  const desired = { service, spec, options: rollOptionsSchema.parse({}) };
  return planServiceChangeOrThrow({ ...buildChangeRequest(ground, desired, undefined), known });
}

suite('services.yml', () => {
  test('a refused Docker option, a service without a port and the name "worker" are accepted with a note each', async (t) => {
    const stderr = captureStderr(t);
    const file = join(createTestUser(t).folder, 'services.yml');
    const worker = { containers: [{ ...APP, docker_options: '-e A=1 --privileged' }] };
    writeFileSync(file, JSON.stringify({ worker, idle: { num_instances: 2 } }));
    assert.deepEqual(Object.keys(await readServices(file)), ['worker']);
    assert.match(
      stderr(),
      /service "worker": "--privileged" in docker_options of container "app" is refused and has no effect: .*control of its node\n/,
    );
    assert.match(stderr(), /service "worker" does not get the DNS name worker\.zone\.local/);
    assert.match(stderr(), /service "idle" has neither containers nor a port, and is ignored/);
  });

  test('a refused Docker option is an error in a service that 0.1.0 could not have read', async (t) => {
    const file = join(createTestUser(t).folder, 'services.yml');
    writeFileSync(
      file,
      JSON.stringify({ web: { containers: [{ ...APP, user: 7, docker_options: '--init' }] } }),
    );
    await assert.rejects(readServices(file), /docker_options: "--init" .*adds no init process/);
  });

  test('a service that is named like a machine role cannot impersonate those machines', () => {
    const service = { containers: [APP] };
    assert.equal(plan('router', service, { known: [MACHINE_NAMES_RESERVED] }).service, 'router');
    assert.throws(() => plan('router', service, { known: [] }), /a border with a newer image/);
    assert.throws(
      () => plan('worker', { ...service, service_credentials: [{ name: 'a' }] }),
      /no "service_credentials"/,
    );
    const machines = [{ name: 'worker-0', instanceId: 'i-0a', privateIp: '10.0.0.1' }];
    const views = new Map([['worker', { hosts: { 1: '10.1.0.1:80' } }]]) as never;
    const records = zoneDnsRecordEntries(
      machines,
      views,
      new Map([['worker', { containers: { app: 80, 0: 81 } }]]),
    );
    const ofService = [...records].filter(([, record]) => record.includes('10.1.0.1')).map(([key]) => key);
    assert.deepEqual(ofService, ['/skydns/local/zone/worker-app/1']);
  });

  test("a volume outside the usual folders needs hostVolumes in the zone's file", () => {
    const mounting = (source: string, target: string): object => ({
      containers: [{ ...APP, volumes: { [source]: target } }],
    });
    const refusal = /"hostVolumes" in the zone's file allows others/;
    const hostVolumes = ['/var/log/app'];
    assert.throws(() => plan('web', mounting('/var/log/app', '/logs')), refusal);
    assert.throws(() => plan('web', mounting('/usr/lib/systemd/system', '/units:rw')), refusal);
    assert.throws(() => plan('web', mounting('/var/log/application', '/logs'), { hostVolumes }), refusal);
    assert.throws(
      () => plan('web', mounting('/etc/kubernetes', '/k'), { hostVolumes: ['/etc'] }),
      /neither in nor above/,
    );
    assert.equal(plan('web', mounting('/var/log/app/web', '/logs:rw'), { hostVolumes }).service, 'web');
  });

  test('zone update changes hostVolumes without replacing a machine', () => {
    const request = { spec: { ...manifest.spec, hostVolumes: ['/var/log/app'] }, imageId: manifest.imageId };
    assert.deepEqual(planUpdate(manifest, request, () => '').moves, []);
  });
});

suite('JSON fields', () => {
  test('each is derived from the field that replaced it', () => {
    const rules = { last: 1, hourly: 2, daily: 3, weekly: 4 };
    assert.deepEqual(fields.deprecatedScheduleFields({ rules }), { retention: rules });
    assert.deepEqual(fields.deprecatedNodeJoinFields(['NodeJoin', 'NodeJoin'], [1, 2]), { joins: [1, 2] });
    assert.deepEqual(fields.deprecatedRestoreFields({ vpc: {}, role: {} }), { needs: ['role', 'vpc'] });
    const backup = { snapshot: { hash: { revision: '7' } } } as unknown as Backup;
    assert.deepEqual(fields.withSnapshotHashes(backup).snapshot?.hashes, [{ revision: '7' }]);
    const because = 'The disruption budget web needs 2 healthy pods and has 2 currently';
    const load = { evict: [], lost: [], emptied: [], services: [], stay: [] };
    const { blocked } = fields.withDisruptionBudgetNames({
      ...load,
      blocked: [{ pod: 'shop/web-1', by: 'eviction', because }],
    });
    assert.equal(blocked[0]?.budget, 'shop/web');
  });

  test('start prints its results at the top level too', () => {
    const ended = { format: 'start/1', zone: { state: 'done' }, results: { roll: 1 } } as const;
    assert.deepEqual(fields.withDeprecatedStartFields(ended), { ...ended, roll: 1 });
    const existing = { format: 'start/1', zone: { zone: 'zone03', state: 'active' } } as const;
    assert.deepEqual(fields.withDeprecatedStartFields(existing), { ...existing, state: 'active' });
  });
});
