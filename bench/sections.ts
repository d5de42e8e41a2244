/** The layout of `docs/benchmarks.md`: the method of each benchmark, and which of its measurements are published. */

/** Each row is a label followed by the keys of its figures. A key is `group/name`, or the name alone. */
export interface Table {
  readonly head: readonly string[];
  readonly rows: readonly (readonly [label: string, ...keys: string[]])[];
}

export interface Section {
  readonly method: string;
  readonly tables: readonly Table[];
}

/** A map from the label on the page to the name or group of a measurement. */
type Labels = Readonly<Record<string, string>>;

const same = (...names: string[]): Labels => Object.fromEntries(names.map((name) => [name, name]));

const list = (corner: string, keys: Labels): Table => ({
  head: [corner, 'result'],
  rows: Object.entries(keys),
});

const rowPerGroup = (corner: string, groups: Labels, names: Labels): Table => ({
  head: [corner, ...Object.keys(names)],
  rows: Object.entries(groups).map(([label, group]) => [
    label,
    ...Object.values(names).map((name) => `${group}/${name}`),
  ]),
});

const columnPerGroup = (groups: Labels, names: Labels): Table => ({
  head: ['', ...Object.keys(groups)],
  rows: Object.entries(names).map(([label, name]) => [
    label,
    ...Object.values(groups).map((group) => `${group}/${name}`),
  ]),
});

export interface RolloutTool {
  readonly label: string;
  /** The name of the measurement of its duration. */
  readonly time: string;
  /** The name of the measurement of its failed requests. */
  readonly failed: string;
}

const baseline = (label: string, time: string): RolloutTool => ({
  label,
  time,
  failed: `${time}: failed requests`,
});

export const ROLLOUT_TOOLS: readonly RolloutTool[] = [
  { label: 'zonewright', time: 'whole operation', failed: 'failed requests' },
  baseline('Deployment', 'rolling update of a Deployment'),
  baseline('Argo Rollouts', 'blueGreen of Argo Rollouts'),
];

const comparison = (sizes: readonly number[], tools: readonly RolloutTool[]): Table => ({
  head: ['rollout', 'time', 'failed requests'],
  rows: sizes.flatMap((size) =>
    tools.map(
      ({ label, time, failed }) =>
        [`${size} instances, ${label}`, `n = ${size}/${time}`, `n = ${size}/${failed}`] as const,
    ),
  ),
});

const ROUTED = {
  'from registration to routing, 99th percentile of 200':
    '200 sequential registrations/until routed, 99th percentile',
};

const BACKUP = list('', {
  ...same('backup', 'etcdctl snapshot save and upload', 'peak memory'),
  'proof (restoring and comparing)': 'proof',
});

/** By benchmark name, in the order of the page. */
export const SECTIONS: Readonly<Record<string, Section>> = {
  start: {
    method:
      'The demo, `npm start -- --once`, with all tools cached. Times count from the start of the command. The demo runs the delays of the AWS emulator five times faster than the other benchmarks. See also [First start](#first-start).',
    tables: [
      columnPerGroup(same('image not baked', 'image baked'), same('until the zone is ready', 'whole demo')),
    ],
  },
  operations: {
    method:
      'Runs each operation through the CLI on `examples/zone.yaml`: one director, two worker nodes and one border. The count of AWS calls includes those that the machines make. "Control plane" here means the CLI and the Temporal workers, not the Kubernetes control plane.',
    tables: [
      rowPerGroup('operation', same('BakeAmi', 'CreateZone', 'NodeJoin', 'NodeRemove', 'DestroyZone'), {
        time: 'command',
        'AWS calls': 'calls to AWS',
      }),
      list('', {
        'CreateZone: control plane calls, without S3': 'CreateZone/control plane calls, without S3',
        'CreateZone: control plane S3 calls per resource': 'CreateZone/control plane S3 calls per resource',
        'NodeJoin: time beyond the boot of the machine': 'NodeJoin/overhead beyond the boot',
        'memory (RSS) of the Temporal workers, just started':
          'memory before the first operation/workers: node main.ts',
        'memory of the director': 'memory with the zone up/director: all',
        'memory of both worker nodes': 'memory with the zone up/worker node: all',
        'memory of the border': 'memory with the zone up/border: all',
        'memory of the whole sandbox with the zone': 'memory with the zone up/whole sandbox, RSS',
      }),
    ],
  },
  production: {
    method:
      'Runs operations on a zone with three directors that have etcd volumes, three worker nodes and one border. Calls are those of the CLI and the Temporal workers. Overhead is the time in which no activity waited for AWS or for a boot.',
    tables: [
      rowPerGroup(
        'operation',
        same(
          'CreateZone',
          'UpdateZone without changes',
          'NodeJoin',
          'NodeRemove',
          'PromoteZone',
          'NodeReplace of a director',
          'DestroyZone',
        ),
        { time: 'command', 'S3 calls': 'calls to S3', 'other AWS calls': 'other calls to AWS' },
      ),
      list('', {
        'CreateZone: overhead': 'CreateZone/overhead',
        'NodeJoin: overhead': 'NodeJoin/overhead',
        'NodeRemove: the workflow alone': 'NodeRemove/whole operation',
        'DestroyZone: the workflow without its two sweeps': 'DestroyZone/without the sweeps',
      }),
    ],
  },
  roll: {
    method:
      'Rolls a service on sandbox machines while it receives 200 requests per second through the border. The time includes a soak of one second.',
    tables: [
      rowPerGroup(
        'instances',
        { 5: 'n = 5', 20: 'n = 20' },
        {
          time: 'whole operation',
          'of which instance start-up': 'starting new instances',
          ...same('requests', 'failed requests'),
        },
      ),
    ],
  },
  'hollow-roll': {
    method:
      'Compares a roll with the rolling update of a Deployment and with a blue-green Argo Rollout, under 100 requests per second. Machines and kubelets are simulated: a pod is ready after 500 ms and stops immediately. There is no soak. Both baselines run behind kube-proxy and wait for no router. Argo keeps its old pods for another 30 s, which its time does not include.',
    tables: [
      comparison([5, 20], ROLLOUT_TOOLS),
      list('zonewright', {
        'time beyond pod readiness, 5 instances': 'n = 5/overhead beyond readiness',
        'time beyond pod readiness, 20 instances': 'n = 20/overhead beyond readiness',
        ...ROUTED,
      }),
    ],
  },
  'large-roll': {
    method: 'The method of [hollow-roll](#hollow-roll), with 500 instances and without Argo Rollouts.',
    tables: [comparison([500], ROLLOUT_TOOLS.slice(0, 2)), list('zonewright', ROUTED)],
  },
  backup: {
    method:
      "Backs up an etcd with 400 MB of values to the sandbox's S3 server. Peak memory is what the backup adds to its process.",
    tables: [BACKUP],
  },
  'large-backup': {
    method: 'The method of [backup](#backup), with 8 GB of values.',
    tables: [BACKUP],
  },
  monitoring: {
    method:
      'The cost of `monitoring: true` on each machine of an idle zone, summed over all monitoring and log agents.',
    tables: [
      rowPerGroup(
        'machine',
        { border: 'border', director: 'director', 'worker node': 'worker' },
        { memory: 'memory: all', 'CPU time per minute': 'CPU time: all' },
      ),
    ],
  },
  logs: {
    method:
      "One machine writes 10,000 log lines per second for a minute to the zone's log store. Each search then covers all 600,000 lines.",
    tables: [
      columnPerGroup(
        { 'from a container': 'from a container', 'from a systemd unit': 'from a unit' },
        same(
          'lines lost',
          'until the last line is searchable',
          'sender CPU time',
          'sender memory',
          'search for words',
          'search by pattern',
          'store size',
        ),
      ),
    ],
  },
  watch: {
    method:
      "Counts the billable Temporal actions of an idle, watched zone for 20 minutes, from the server's own metric, and scales them to a day. Hourly work adds about 60 actions per day.",
    tables: [list('', same('Temporal actions per day'))],
  },
  histories: {
    method:
      'Counts the newest recorded history of each operation in `test/fixtures/histories`. The limit for one run is 2,000 events.',
    tables: [
      rowPerGroup(
        'operation',
        same(
          'BakeAmi',
          'CreateZone',
          'DestroyZone',
          'NodeJoin',
          'NodeRemove',
          'ApplyServices',
          'RollingServiceUpdate',
          'EtcdBackupRestore',
          'EtcdRestore',
        ),
        same('events', 'activities'),
      ),
    ],
  },
  temporal: {
    method:
      "The latency of Temporal itself: the sandbox's server, one Temporal worker, and activities that do nothing.",
    tables: [
      list(
        '',
        same('an empty workflow', 'one activity', 'one local activity', 'activities, 100 at the same time'),
      ),
    ],
  },
  commands: {
    method: 'The CPU time of CLI commands with no server running, which is their start-up cost.',
    tables: [
      list('command', {
        'an empty Node process': 'an empty Node process',
        '`--help`': '--help',
        '`op list`': 'op list',
        '`zone list`': 'zone list',
        '`zone plan`': 'zone plan examples/zone.yaml',
      }),
    ],
  },
  sandbox: {
    method: 'Starts and stops the sandbox, with all tools cached.',
    tables: [list('', { '`sandbox up`': 'up', '`sandbox down`': 'down' })],
  },
  boot: {
    method:
      'Boots the source image as a sandbox machine, timed from `RunInstances`. The baseline is the same image in a bare `systemd-nspawn` container, without cloud-init or network.',
    tables: [
      list('', {
        'baseline reaches multi-user.target': 'bare systemd-nspawn to multi-user',
        'machine reaches multi-user.target': 'multi-user',
        'cloud-init has finished': 'cloud-init done',
      }),
    ],
  },
  pack: {
    method: 'Packs the recipe of the zone image into its archive.',
    tables: [list('', same('empty cache', 'unchanged recipe', 'tar with gzip -1', 'size'))],
  },
};

/** The keys of the figures that the page shows for a benchmark. */
export const publishedKeys = (bench: string): readonly string[] =>
  (SECTIONS[bench]?.tables ?? []).flatMap(({ rows }) => rows.flatMap(([, ...keys]) => keys));
