/** Records what the restore of a whole kubeadm cluster and a node roll store. */
import { restoreJournalSchema } from '../../domain/kubeadm/cluster-restore.ts';
import {
  clusterRestoreKey,
  restoreRecordSchema,
  revisionAfter,
  withCopiesDecided,
  withState,
  withUndo,
  withWithdrawn,
} from '../../domain/kubeadm/restore-record.ts';
import { rollRecordSchema, shortName } from '../../domain/node-roll/record.ts';
import type { Recording } from './recording.ts';

const memberOf = (number: number) => ({
  name: `cp${number}`,
  peerUrl: `https://10.0.0.${number}:2380`,
  clientUrl: `https://10.0.0.${number}:2379`,
});

const newRestore = (at: string, members: readonly number[]) =>
  restoreRecordSchema.parse({
    format: 1,
    id: 'restore-0a1b2c3d',
    cluster: 'prod',
    backup: 'backup-prod.0a1b2c3d',
    selector: 'latest',
    takenAt: at,
    actor: 'alice',
    reason: 'a deleted namespace',
    startedAt: at,
    revision: revisionAfter(['1200'], Date.parse(at)),
    members: members.map(memberOf),
    absent: [],
    leftOut: [],
    states: {},
    wantUndo: [],
    hasServed: false,
  });

const JOURNAL = {
  format: 1,
  member: memberOf(1),
  dataDir: '/var/lib/etcd',
  workers: ['w1'],
  hasEnded: false,
};

/** Two of three nodes have served the restored data, and are undoing that. */
export async function undoClusterRestore({ cloud, manifest, write }: Recording): Promise<void> {
  const at = manifest.updatedAt;
  const nodes = ['cp1', 'cp2'];
  let record = { ...newRestore(at, [1, 2, 3]), absent: ['cp3'], wantUndo: nodes };
  for (const node of nodes) record = withState(record, node, 'checked');
  record = withUndo({ ...record, hasServed: true }, 'a user has asked for it', Date.parse(at));
  for (const node of nodes) record = withWithdrawn(record, node, '1300');
  record = withCopiesDecided(record);
  cloud.put(clusterRestoreKey('prod'), JSON.stringify(record));
  const journal = {
    ...JOURNAL,
    record,
    hadData: true,
    replacedNodes: [],
    changes: { joined: ['w2'], left: [] },
    warnings: ['w2 has joined since the backup'],
    servingSince: at,
  };
  await write('journal.json', restoreJournalSchema.parse(journal));
}

export async function restoreOnBlankMachine({ manifest, write }: Recording): Promise<void> {
  const path = '/var/lib/etcd';
  const mounts = [
    { name: 'etcd-data', hostPath: path, type: 'DirectoryOrCreate', mountPath: path, readOnly: false },
  ];
  const journal = {
    ...JOURNAL,
    record: withState(newRestore(manifest.updatedAt, [1]), 'cp1', 'prepared'),
    hadData: false,
    blank: {
      address: '10.0.0.1',
      formerAddresses: ['10.0.0.9'],
      configuration: 'apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n',
      pkiFolder: '/etc/kubernetes/pki',
      pods: { etcd: { image: 'registry.k8s.io/etcd:3.6.4-0', command: ['etcd', '--name=cp1'], mounts } },
      formerServer: 'https://10.0.0.9:6443',
      server: 'https://10.0.0.1:6443',
    },
    nodeSettings: {
      labels: { 'node-role.kubernetes.io/control-plane': '' },
      annotations: {},
      taints: [{ key: 'node-role.kubernetes.io/control-plane', value: '', effect: 'NoSchedule' }],
    },
    replacedNodes: ['cp9'],
    warnings: [],
  };
  await write('journal.json', restoreJournalSchema.parse(journal));
}

/** The roll has stopped at a question about a failed action, beside a node that has been replaced. */
export async function stopNodeRoll({ manifest, write }: Recording): Promise<void> {
  const nodeOf = (name: string) => ({ name, machine: shortName(name) });
  const started = { startedBy: 'laptop/1', bootId: 'boot', containers: ['0a1b2c3d'], unready: [] };
  const record = {
    format: 1,
    intent: { selection: 'pool=general', run: 'patch.sh', expect: 'reboot' },
    startedAt: manifest.updatedAt,
    startedBy: 'alice',
    holder: 'laptop/1',
    probe: { image: 'registry.k8s.io/pause:3.10', namespace: 'kube-system' },
    pending: [{ ...nodeOf('cp1'), isControlPlane: true }],
    active: [
      {
        ...nodeOf('w4'),
        ...started,
        stage: 'failed',
        failure: 'code 1',
        process: { host: 'laptop', pid: 7 },
      },
      { ...nodeOf('w5'), ...started, stage: 'returned', laterMachines: [], returned: { name: 'w6' } },
    ],
    rolled: 1,
    gone: ['w2'],
    skipped: ['w3'],
    leftCordoned: ['w3'],
    unchecked: [],
    mayStop: [shortName('Deployment shop/cart')],
    machines: ['cp1', 'w1', 'w3', 'w4', 'w5'].map(shortName),
    baseline: {
      newestMs: Date.parse(manifest.updatedAt),
      unhealthy: { [shortName('Deployment shop/mail')]: [1, 2] },
      unhealthyText: 'Deployment shop/mail',
      custom: [{ apiVersion: 'example.com/v1', kind: 'Database', namespace: 'shop', name: 'db', ready: 3 }],
    },
    question: shortName('the action of w4'),
  };
  await write('node-roll.json', rollRecordSchema.parse(record));
}
