/** The layout of `docs/reference/benchmarks.md`: the method of each benchmark, and which of its measurements are published. */
import { CPU_LABELS } from './benches/hollow-roll-cost.ts';
import { ROLL_STAGES } from './stages.ts';
import { BAD_RELEASES } from './benches/bad-release.ts';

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

const operationRow = (label: string, type: string, baselineKey: string) =>
  [label, `${type}/time`, baselineKey, `${type}/S3 calls`, `${type}/other AWS calls`] as const;

export interface RolloutTool {
  readonly label: string;
  /** The name of the measurement of its duration. */
  readonly time: string;
  readonly gone: string;
  /** The name of the measurement of its failed requests. */
  readonly failed: string;
}

const baseline = (label: string, time: string): RolloutTool => ({
  label,
  time,
  gone: `${time}: old pods gone`,
  failed: `${time}: failed requests`,
});

export const ROLLOUT_TOOLS: readonly RolloutTool[] = [
  { label: 'zonewright', time: 'all traffic moved', gone: 'old pods gone', failed: 'failed requests' },
  baseline('Deployment', 'rolling update of a Deployment'),
  baseline('Argo Rollouts', 'blueGreen of Argo Rollouts'),
];

const comparison = (sizes: readonly number[], tools: readonly RolloutTool[]): Table => ({
  head: ['rollout', 'all traffic moved', 'old pods gone', 'failed requests'],
  rows: sizes.flatMap((size) =>
    tools.map(
      ({ label, time, gone, failed }) =>
        [
          `${size} instances, ${label}`,
          `n = ${size}/${time}`,
          `n = ${size}/${gone}`,
          `n = ${size}/${failed}`,
        ] as const,
    ),
  ),
});

const ROUTED = {
  'from registration to routing, 99th percentile of 200':
    '200 sequential registrations/until routed, 99th percentile',
};

const LOAD_ROWS = {
  'started and queued': 'queued',
  'CPU time to queue one, whole machine': 'queued, CPU of the machine',
  'CPU time to queue one, workers only': 'queued, CPU of the workers',
  'admitted and run': 'admitted',
  'CPU time to run one, whole machine': 'admitted, CPU of the machine',
  'CPU time to run one, workers only': 'admitted, CPU of the workers',
  'peak memory, `workflows` worker': 'memory, workflows',
  'peak memory, `aws` worker': 'memory, aws',
  'peak memory, `keeper` worker': 'memory, keeper',
  ...same('backup delay, median', 'backup delay, longest'),
  'all zones recovered after the kill': 'recovery',
  'operations run so far': 'run',
  ...same('lost', 'run twice', 'overlapping'),
};

/** By benchmark name, in the order of the page. */
export const SECTIONS: Readonly<Record<string, Section>> = {
  start: {
    method:
      'The demo, `npm start -- --once`, with all tools cached and no image baked. Times count from the start of the command. The baseline is the start of the sandbox, before any operation. The demo runs the delays of the AWS emulator five times faster than the other benchmarks. See also [First start](#first-start).',
    tables: [
      list('', {
        'until the sandbox is up': 'sandbox up, while the recipe is packed',
        ...same('until the zone is ready', 'whole demo'),
      }),
    ],
  },
  commands: {
    method:
      "Times two short commands of the installed package, as whole processes, by turns with those of release 0.5.0, which has no bundle. Each command has run before, so its compiled code is cached. `op list` asks a local Temporal that has a worker and no open operation. `validate` reads `examples/zone.yaml` and `examples/services.yml` of 0.5.0. The rest of the time goes mostly to the start of Node and its built-in modules, to reading the cached code, and to building the Temporal SDK's protocol types or the files' schemas.",
    tables: [
      rowPerGroup('command', same('op list', 'validate'), same('time', 'release 0.5.0', 'ratio')),
      list('', same('start of Node alone')),
    ],
  },
  assessment: {
    method:
      'Runs the retention of 1,000 hourly backups with 60 kinds each, on a bucket in memory, so the times leave out the network. The first run has seen none of the backups before. The baseline only lists the backups and reads their documents, which retention needs in any case. The added requests read and write `retention.json`; an attached cluster needs one more, for its record.',
    tables: [
      rowPerGroup(
        '',
        same('first run', 'later run'),
        same('reading and assessing', 'reading alone', 'added requests'),
      ),
    ],
  },
  operations: {
    method:
      'Runs each operation through the CLI on `examples/zone.yaml`: one director, two worker nodes and one border. Calls are those of the CLI and the Temporal workers, without those of machines. The baselines are the boot and the termination of a plain instance in the same sandbox. The roll replaces five instances under 200 requests per second, with a soak of one second; its baseline is the part of the roll in which the new instances start. The backup includes its test restore, and the restore replaces the director. This etcd is almost empty: see [backup](#backup) for a large one.\n\nAll machines, Temporal and the emulator share the two cores, so an operation takes at least half its CPU time. A creation also waits 15 s for its instance profiles before any machine can boot. A join needs a boot, certificates, the kubelet and a test pod, one after another. A restore first proves a safety backup, and stops the old director before the new etcd starts.',
    tables: [
      {
        head: ['operation', 'time', 'baseline', 'S3 calls', 'other AWS calls'],
        rows: [
          operationRow('bake the zone image (baseline: boot)', 'BakeAmi', 'boot'),
          operationRow('create the zone (boot)', 'CreateZone', 'boot'),
          operationRow('add a worker node (boot)', 'NodeJoin', 'boot'),
          operationRow('remove a worker node (termination)', 'NodeRemove', 'termination'),
          operationRow(
            'roll a service (instance start)',
            'RollingServiceUpdate',
            'RollingServiceUpdate/starting new instances',
          ),
          operationRow('restore etcd (boot)', 'EtcdRestore', 'boot'),
        ],
      },
      columnPerGroup(
        { create: 'CreateZone', join: 'NodeJoin', restore: 'EtcdRestore' },
        same('ratio to a boot', 'CPU time, whole computer'),
      ),
      list('', {
        'time to back up etcd': 'EtcdBackupRestore/time',
        'requests during the roll': 'RollingServiceUpdate/requests',
        'failed requests during the roll': 'RollingServiceUpdate/failed requests',
      }),
    ],
  },
  bake: {
    method:
      "Builds an image that adds one file, with zonewright and with Debian's Packer 1.6 (`amazon-ebs`), against the same emulator. Both run the script from user data, without SSH. Packer is given a subnet and polls every 2 s instead of every 15 s. zonewright creates its own network and IAM policy, and boots the new image to test it. Packer does not test its image. All times count from the start of the command. An image is usable when the tool has seen it available and, for zonewright, has tagged it as tested. Both commands then clean up before they return. Calls are all that the emulator received during the build, except those of machines. In one more build, the tool is killed with `kill -9` one second after it has launched its instance. Then Packer is run again, and zonewright's Temporal workers are restarted.",
    tables: [
      columnPerGroup(same('zonewright', 'Packer'), {
        ...same('until the image is usable', 'whole command', 'S3 calls', 'other AWS calls'),
        'instances left behind after the kill': 'instances left',
        'other resources left behind after the kill': 'other resources left',
      }),
      list('zonewright', {
        'ratio to Packer, until the image is usable': 'ratio until usable',
        'ratio to Packer, whole command': 'ratio of the whole command',
        'the boot test, which both times include': 'zonewright/boot test',
      }),
    ],
  },
  'hollow-roll': {
    method:
      "Compares a roll with the rolling update of a Deployment and with a blue-green Argo Rollout, under 100 requests per second. Machines and kubelets are simulated: a pod is ready after 500 ms, and cuts its connections when it stops. The baselines' pods have an HTTP readiness probe and a `preStop` sleep of 5 s. A roll drains its old instances instead, and has no soak here. The clients keep their connections open, so a baseline can still lose a request as an old pod stops; an application that shuts down gracefully may lose none. The Deployment has the same limits as the roll: 100% surge and no unavailable pods. Each rollout starts in a settled zone, with the request limits of a director's controller manager and scheduler. A roll's traffic has moved when every router has confirmed it. Both baselines run behind kube-proxy and wait for no router: their time ends when their controller reports completion. Argo keeps its old pods for another 30 s.",
    tables: [
      comparison([5, 20], ROLLOUT_TOOLS),
      list('zonewright', {
        'time beyond pod readiness, 5 instances': 'n = 5/overhead beyond readiness',
        'time beyond pod readiness, 20 instances': 'n = 20/overhead beyond readiness',
        ...ROUTED,
      }),
    ],
  },
  waves: {
    method:
      'A zone has a pool of one worker node, and a pool of 100 with `maxSurge: 20`. `zone update` changes the root volume of one pool and then of the other, and is timed from the start of the CLI. The border and the director are machines. The worker nodes are simulated: they get certificates and register, but do not boot, and run no services. The six waves therefore never wait for a boot or a drain. The two cores limit their speed, and the check between waves takes at least 12 s. The Temporal workers have their default timeout of 30 s for AWS requests instead of the 8 s of the sandbox, which the busy AWS emulator can exceed. In a sample of 45 s on an AMD EPYC, the AWS emulator took 27 s of CPU time, Temporal 13 s, Kubernetes 15 s and zonewright 19 s.',
    tables: [
      columnPerGroup(same('one node', '100 nodes'), same('time', 'S3 calls', 'other AWS calls')),
      list('100 nodes', same('ratio to one node')),
    ],
  },
  autoscaling: {
    method:
      'A Deployment of one pod selects a pool that has no node. The time runs from `kubectl apply` until `kubectl rollout status` returns, and the new node is a machine that boots. The baseline is the workflow of `node join` in another pool of the same zone, without the start of the CLI. The target is a difference of at most 15 s. No other join is running; a pod that arrives during a join waits for that join first.',
    tables: [list('', same('until the pod is ready', 'a manual join', 'difference'))],
  },
  'scaling-decision': {
    method:
      'The time that a border computes for one report of demand, without reading the cluster. There are 20 pods for each node, in workloads of ten that each have requests of their own. A third of the workloads spread over availability zones, and a third keep their pods on different nodes. The target is 1 s for 500 nodes.',
    tables: [
      rowPerGroup(
        '',
        same('125 nodes', '250 nodes', '500 nodes', '1000 nodes'),
        same('all nodes underused', 'a tenth of the pods pending', 'all pods pending'),
      ),
    ],
  },
  'large-roll': {
    method:
      'The method of [hollow-roll](#hollow-roll), with 500 instances and without Argo Rollouts. The scheduler binds 50 pods per second, which limits both rollouts. A Deployment stops old pods while it starts new ones. A roll keeps them until the commit, and writes to pods more often, for the readiness gate. That work fills both cores, and each of its four batches waits for the previous batch.',
    tables: [
      comparison([500], ROLLOUT_TOOLS.slice(0, 2)),
      list('zonewright', { 'ratio to the Deployment': 'n = 500/ratio to the Deployment', ...ROUTED }),
      {
        head: ['phase of the roll', 'time'],
        rows: [...ROLL_STAGES.map(([name]) => name), 'planning, preparing and committing'].map((name) => [
          name,
          `n = 500/${name}`,
        ]),
      },
      columnPerGroup(
        { zonewright: 'n = 500, zonewright', Deployment: 'n = 500, Deployment' },
        same('writes to pods', 'lists of pods', ...CPU_LABELS.map((label) => `CPU time: ${label}`)),
      ),
    ],
  },
  'bad-release': {
    method:
      'In the zone of [hollow-roll](#hollow-roll), two Deployments with 5 pods and the default strategy get the same bad release at the same time: one as a published application, and one as it is. Failed requests are counted for 15 s, at 100 per second with a timeout of 2 s. Both have an HTTP health check. `unhealthy` answers everything with 500, including that check. `errors` and `hanging` pass the check and fail every other request, so the Deployment stays broken afterwards. Its open connections reach the old pods until their `preStop` sleep ends. The late crash comes after 8 s, and the simulated kubelet restarts a container without back-off. Flapping pods fail only their health check. The soak and the error threshold are the defaults. To save time, `--give-up` is 15 s, and a failed roll rolls back without asking. For the good releases, ten Deployments of two pods get five releases each, and fail a random 2% of 50 requests per second. In the rollback, the old version takes 20 s to start.',
    tables: [
      rowPerGroup('release', same(...BAD_RELEASES), {
        'committed by zonewright': 'committed',
        'failed requests, zonewright': 'zonewright',
        'failed requests, Deployment': 'Deployment',
      }),
      list('', {
        'good releases refused, of 50': 'good releases refused',
        'until traffic is back: abort during the soak': 'abort during the soak',
        'until traffic is back: `kubectl rollout undo`': 'kubectl rollout undo',
      }),
    ],
  },
  application: {
    method:
      'In the zone of [hollow-roll](#hollow-roll), the same Deployment, with the default strategy, a readiness probe, a `preStop` sleep of 5 s and a Service, is updated once as it is and once as a published application. Both times end when Kubernetes reports the rollout as complete. The time of the release includes its plan, and for 5 pods the default soak of 10 s; 500 pods get no soak. Requests and writes count until the old pods are gone. The readiness gate causes the further writes of a release. With 500 pods both rollouts saturate the two cores, so their CPU time bounds the ratio. With 5 pods, the added time is that of the operation’s start and of the trial, which is one more round of starting pods.',
    tables: [
      {
        head: ['rollout', 'time', 'failed requests', 'writes to pods'],
        rows: [5, 500].flatMap((pods) =>
          ['zonewright', 'Deployment'].map((tool): [string, ...string[]] => [
            `${pods} pods, ${tool}`,
            ...['time', 'failed requests', 'writes to pods'].map(
              (figure) => `n = ${pods}/${tool}: ${figure}`,
            ),
          ]),
        ),
      },
      list('', {
        "5 pods: time beyond the Deployment's and the soak": 'n = 5/added time',
        '5 pods: until the operation has ended': 'n = 5/zonewright: until the commit',
        '500 pods: ratio to the Deployment': 'n = 500/ratio to the Deployment',
        '500 pods: until the operation has ended': 'n = 500/zonewright: until the commit',
      }),
      {
        head: ['phase of a release', '5 pods', '500 pods'],
        rows: [
          'plan',
          'start of the operation',
          'trial until ready',
          'shift of traffic',
          'soak',
          'handover',
          'other pods until ready',
        ].map((phase) => [phase, `n = 5/phase: ${phase}`, `n = 500/phase: ${phase}`]),
      },
      {
        head: ['CPU time for 500 pods', 'zonewright', 'Deployment'],
        rows: CPU_LABELS.map((label) => [
          label,
          `n = 500/zonewright: CPU of ${label}`,
          `n = 500/Deployment: CPU of ${label}`,
        ]),
      },
    ],
  },
  ingress: {
    method:
      'The router and Traefik 3.7 serve the same Ingresses, each with its own Service, in the zone of [hollow-roll](#hollow-roll). Traefik has its defaults, but applies changes after 100 ms instead of 2 s. By turns, `wrk` sends plain HTTP to each over 32 keep-alive connections for 5 s, after a warm-up. The backend, a second HAProxy, answers with two bytes, and all programs share the cores. Traefik reuses its connections to the backend for all requests; the router [does so for GET, but not for POST](../services/routing.md#connections-to-pods). Neither logs requests. A ratio is the median of adjacent runs. The time for one more Ingress runs from its creation to its first answer, under 100 requests per second to another host.',
    tables: [
      {
        head: ['', 'zonewright', 'Traefik', 'ratio'],
        rows: ['1 Ingress', '1,000 Ingresses', '1 Ingress, POST'].flatMap((group) =>
          ['requests', '99th percentile'].map(
            (figure) =>
              [
                `${group}: ${figure}`,
                ...['zonewright', 'Traefik', 'ratio'].map((column) => `${group}/${column}: ${figure}`),
              ] as const,
          ),
        ),
      },
      {
        head: ['1,000 Ingresses', 'zonewright', 'Traefik'],
        rows: ['one more is served', 'failed requests'].map((figure) => [
          figure,
          `1,000 Ingresses/zonewright: ${figure}`,
          `1,000 Ingresses/Traefik: ${figure}`,
        ]),
      },
    ],
  },
  backup: {
    method:
      "Backs up an etcd with 400 MB of values, which compress to a fifth, to the sandbox's S3 server. The proof downloads and restores the backup, starts etcd and an API server on it, and compares the data. Its baseline only downloads and restores, which is also what a new director does during `etcd restore`. Peak memory is what the backup adds to its process.",
    tables: [
      {
        head: ['', 'zonewright', 'baseline'],
        rows: [
          [
            'backup (baseline: `etcdctl snapshot save` and upload)',
            'backup',
            'etcdctl snapshot save and upload',
          ],
          [
            'compressed and encrypted backup, as of an attached cluster',
            'encrypted read-only backup',
            'etcdctl snapshot save and upload',
          ],
          [
            'proof (download and `etcdutl snapshot restore`)',
            'proof',
            'download and etcdutl snapshot restore',
          ],
          [
            'proof of the encrypted backup, without an API server',
            'proof, encrypted',
            'download and etcdutl snapshot restore',
          ],
        ],
      },
      list('', same('peak memory', 'peak memory, encrypted')),
    ],
  },
  'attached-backup': {
    method:
      "Runs the installed `etcd backup` for an attached cluster, first with an almost empty etcd. Memory is the proportional set size of all of zonewright's processes; `serve` is measured 30 s after a backup.\n\nThen one etcd member gets 100,000 values of 20 kB, and 100 small writes per second. Their latency is measured from the start of each command to its end: `etcdctl snapshot save`, and `etcd backup` without `serve`, which also compresses, encrypts, uploads and proves. etcd, the scratch folder and the S3 server share one disk and two cores.",
    tables: [
      list('', {
        'backup without `serve`': 'one-shot',
        'backup under `serve`': 'under serve',
        'peak memory without `serve`': 'peak memory',
        'memory of an idle `serve`': 'idle serve',
        '99th percentile of writes, as a multiple of that under etcdctl': '99th percentile, ratio',
      }),
      columnPerGroup(
        { 'no backup': 'idle', ...same('etcdctl', 'zonewright') },
        same('time', '99th percentile', 'longest write'),
      ),
    ],
  },
  'cluster-restore': {
    method:
      "A real kubeadm cluster has one control-plane node and one worker node. A namespace is deleted, and the time runs from the start of the command until its Service answers a client outside. The script follows Kubernetes' manual: it moves the manifests away, restores with `etcdutl`, and moves them back. It has the snapshot on the node already, and kills the API server instead of waiting 30 s for it. Both then wait for the kubelet and kube-proxy, which reconnect after a random delay of up to a minute.",
    tables: [
      list('', {
        ...same('zonewright'),
        'download and proof, which that time includes': 'proof',
        ...same('script'),
        'ratio to the script, without the proof': 'ratio',
        'whole command, with its last check': 'whole command',
      }),
    ],
  },
  'node-roll': {
    method:
      'A real kubeadm cluster has two worker nodes, and each reboot keeps its machine off for ten seconds. The script drains with kubectl, waits for a new boot id and for `Ready`, and uncordons. `node roll` runs with `--soak 0s`, and its time includes its start, its probes and the start of replacement pods. The first run of a version also bundles the workflows, and is not part of the ratio. The difference from the script is about 9 s for the start, the first probe and the end of the command, and 3 to 6 s for the probe of each node. Each Service gets ten requests a second, on new connections. The Deployments with two pods have a budget.',
    tables: [
      columnPerGroup(same('zonewright', 'first run', 'script'), {
        ...same('time'),
        'failed requests, one pod': 'failed requests, one-pod',
        'one pod with `preStop`': 'failed requests, one-pod-prestop',
        'two pods': 'failed requests, two-pods',
        'two pods with `preStop`': 'failed requests, two-pods-prestop',
      }),
      list('', { "time, relative to the script's": 'ratio' }),
    ],
  },
  'node-roll-plan': {
    method:
      'Runs `node roll --plan` from the checkout against a real API server on the same computer, with 1,000 nodes and 30,000 pods of 3,000 workloads. The memory is the peak of the command.',
    tables: [list('', same('time', 'memory'))],
  },
  'open-snapshot': {
    method:
      "Runs `etcd open` on a snapshot with 10,000 ConfigMaps of 40 kB. Times count from the start of the CLI. The baseline starts the same API server on the same data, and leaves out the start of etcd and kubectl. Peak memory is the CLI's while it checks every object, without etcd and the API server.",
    tables: [
      list(
        '',
        same(
          'answer of kubectl',
          'etcdutl snapshot restore and API server start',
          'ratio to the baseline',
          'counts by namespace and kind',
          'check of every object',
          'peak memory',
          'peak memory with an empty cluster',
        ),
      ),
    ],
  },
  limits: {
    method:
      'Three limits of scale. 32 simulated borders in 16 zones keep 10 polls each open through one zone proxy, which reaches Temporal through an HAProxy that allows 128 streams on a connection. A projector routes 20,000 instances of 200 services on 500 nodes, timed until their DNS records are in etcd. `op list --since 1h` finds one recent record among older ones on a local S3 server.',
    tables: [
      list('', {
        '32 borders: polls that reach Temporal': '32 borders/open polls',
        '32 borders: one activity in each of 16 zones': '32 borders/an activity in every zone',
        '20,000 instances: routing all of them': '20,000 instances/route all',
        '20,000 instances: routing one more': '20,000 instances/route one more',
      }),
      rowPerGroup('`op list --since 1h`', same('100 records', '50,000 records'), {
        'S3 requests': 'S3 requests',
        time: 'op list',
      }),
    ],
  },
  load: {
    method:
      'Operations queue for the locks of 16 zones. They use the real runtime, lock and record, with one logged mutation in place of their steps. ' +
      'Temporal is a cluster of two nodes on PostgreSQL, on the same machine. The `workflows`, `aws` and `keeper` workers have two processes each. ' +
      '8 clients start operations until the wanted number is open; the queueing rate is that of the last 96, and the admission rate that of the next 96 to run (33 at the smallest size). ' +
      'Meanwhile a schedule starts a backup every 5 s, whose delay lasts until its first activity starts. ' +
      'Then one process of each kind is killed and restarted, and a zone has recovered once it has run two more operations. ' +
      'An operation is lost if it failed, is missing, or was passed over in its queue. Most are still queued at the end, unless `LOAD_DRAIN=1` is set.\n\n' +
      'Both cores are saturated, and the Temporal servers and PostgreSQL take about 60 % of them. That bounds the rates. ' +
      'A saturated Temporal server sometimes loses a task, which then waits for its 30 s heartbeat timeout, like the tasks of a killed worker.',
    tables: [columnPerGroup({ '100 operations': '100', '1,000': '1000' }, LOAD_ROWS)],
  },
  'large-load': {
    method:
      'The method of [load](#load), with 10,000 operations. One pass takes an hour, so use `--repeat 1`. ' +
      'Each queued operation [checks its request](../develop/decisions/0005-admission-by-lease-and-fence.md#long-queues) every 30 minutes, which adds 5.6 queries a second at this size. They compete with the other work for the two cores, so the rates are lower than at 1,000.',
    tables: [columnPerGroup({ '10,000 operations': '10000' }, LOAD_ROWS)],
  },
};

/** The keys of the figures that the page shows for a benchmark. */
export const publishedKeys = (bench: string): readonly string[] =>
  (SECTIONS[bench]?.tables ?? []).flatMap(({ rows }) => rows.flatMap(([, ...keys]) => keys));
