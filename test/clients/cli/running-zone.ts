/** A fixture of a running zone: its manifest, EC2 instances, an API server with nodes and pods, and Temporal workers. */
import { CreateSubnetCommand, CreateVpcCommand, RunInstancesCommand } from '@aws-sdk/client-ec2';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { NativeConnection, Worker } from '@temporalio/worker';
import { withDiscoveryEtcd } from '../../../activities/cloud/etcd/discovery.ts';
import { connectKubernetes } from '../../../activities/cloud/kubernetes/client.ts';
import { createZoneQueries } from '../../../activities/zone.ts';
import { INSTANCE_NUMBER_LABEL, SERVICE_LABEL } from '../../../domain/discovery/values.ts';
import { backupFolder, backupKeys } from '../../../domain/etcd/backup.ts';
import { nodeName } from '../../../domain/pki/facts.ts';
import { TASK_QUEUES, zoneQueue } from '../../../domain/queues.ts';
import { servicesRecordKey } from '../../../domain/services/state/record.ts';
import { parseMachineName } from '../../../domain/zone/layout/machine-names.ts';
import { manifestKey, machineNames, type ZoneManifest } from '../../../domain/zone/state/zone-manifest.ts';
import { workflowBundle } from '../../../workers/bundle.ts';
import { workflowWorkerActivities } from '../../../workers/workflow-activities.ts';
import { startControlPlane, type ControlPlane } from '../../activities/control-plane.ts';
import { addPod } from '../../activities/drained-node.ts';
import { startCloud, type Cloud } from '../../activities/emulator.ts';
import { servicesOf } from '../../workflows/decisions/running-services.ts';
import { backup, CREATED, SHA256, SNAPSHOT_CONTENT } from '../../domain/backup-fixture.ts';
import { activeZone } from '../../domain/zone-fixtures.ts';
import { ADMIN, REGION } from '../../sandbox/aws-proxy-fixture.ts';
import type { ToyOperations } from './toy-operations.ts';
import { holdLeaderLeases } from './leaders.ts';
import { untilValue } from '../../waiting.ts';

const signal = new AbortController().signal;
const BACKUPS = { proven: '2026-02-01T12:00:00.000Z', latest: '2026-02-01T13:00:00.000Z' };

export class RunningZone {
  readonly bucket = 'living-zone-store';
  readonly manifest: ZoneManifest;
  readonly #cloud: Cloud;
  readonly #plane: ControlPlane;
  #stopWorkers: () => Promise<void> = () => Promise.resolve();

  private constructor(cloud: Cloud, plane: ControlPlane, manifest: ZoneManifest) {
    this.#cloud = cloud;
    this.#plane = plane;
    this.manifest = manifest;
  }

  /** @param temporal address of the Temporal server that the zone's workers poll */
  static async open(temporal: string): Promise<RunningZone> {
    const [cloud, plane] = await Promise.all([startCloud(), startControlPlane()]);
    const planned = activeZone({ workers: [{ instanceType: 't3.medium', count: 2 }] }, CREATED);
    const instances = await launch(cloud, machineNames(planned));
    const made = planned.made.map((part) => {
      const [, machine = '', what = ''] = part.step.split('/');
      const id = instances.get(machine) ?? '';
      if (what === 'admission')
        return { ...part, plan: { instanceId: id, labels: { 'topology.kubernetes.io/zone': cloud.zoneA } } };
      return what === 'instance' ? { ...part, ref: { ...part.ref, id } } : part;
    });
    const zone = new RunningZone(cloud, plane, { ...planned, made });
    try {
      await cloud.bucket(zone.bucket);
      await Promise.all([zone.#fillStore(), zone.#makeCluster(instances)]);
      await zone.startWorkers(temporal);
      return zone;
    } catch (error) {
      // Otherwise the servers would keep the test process alive.
      await zone.close();
      throw error;
    }
  }

  get api() {
    return connectKubernetes(this.#plane.access.kubernetes, signal);
  }

  /** Writes a context for this zone in the home of `toys`, and returns the environment variables that select it. */
  writeContext(toys: ToyOperations, temporal = toys.address): Record<string, string> {
    toys.writeContext(temporal, 'living', {
      aws: { region: REGION, endpoint: this.#cloud.front.url },
      store: { bucket: this.bucket },
      environment: { name: 'prod', domain: 'prod.example.com' },
    });
    return {
      AWS_ACCESS_KEY_ID: ADMIN.accessKeyId,
      AWS_SECRET_ACCESS_KEY: ADMIN.secretAccessKey,
      ZONEWRIGHT_CONTEXT: 'living',
    };
  }

  put = async (key: string, content: unknown): Promise<void> => {
    const object = { Bucket: this.bucket, Key: key, Body: JSON.stringify(content) };
    await this.#cloud.clients.s3.send(new PutObjectCommand(object));
  };

  /** Stores a service `web` with two instances, a proven backup, and a later unproven backup. */
  async #fillStore(): Promise<void> {
    const { zone, createdAt } = this.manifest;
    await this.put(manifestKey(zone), this.manifest);
    const spec = servicesOf({ web: 'example.com/web:1' })['web'];
    const version = '8f1c2ab0';
    const web = {
      spec,
      version,
      operation: 'first-roll',
      at: createdAt,
      definition: { scheme: 'http', port: 8080, publicNames: ['shop.example.com'] },
      generations: [{ generation: 1, version, first: 1, count: 2 }],
    };
    const common = { format: 1, zone, zoneCreatedAt: createdAt, updatedAt: createdAt };
    await this.put(servicesRecordKey(zone), { ...common, services: { web } });
    await this.storeBackup('proven', BACKUPS.proven, true);
    await this.storeBackup('latest', BACKUPS.latest, false);
  }

  async storeBackup(name: string, startedAt: string, isProven: boolean): Promise<void> {
    const { claim, snapshot } = backup();
    const keys = backupKeys(backupFolder(this.manifest.zone, name));
    const key = keys.snapshot('1-1');
    await this.put(keys.claim, { ...claim, backup: name, startedAt });
    await this.put(keys.record, { ...snapshot, backup: name, key, versionId: 'null' });
    await this.put(key, SNAPSHOT_CONTENT);
    if (!isProven) return;
    await this.put(keys.proof('prove'), {
      format: 1,
      backup: name,
      operation: 'prove',
      verdict: 'proven',
      checks: [],
      object: { key, versionId: 'null', sha256: SHA256, bytes: 4096 },
      etcd: '3.7.3',
      startedAt,
      endedAt: startedAt,
    });
  }

  /** Returns the Kubernetes node name of a worker machine. */
  nodeOf(machine: string): string {
    const id = this.manifest.made.find(({ step }) => step === `machines/${machine}/instance`)?.ref?.id ?? '';
    return nodeName({ instanceId: id, role: 'worker' });
  }

  /** Sets the node's Ready condition, as a kubelet would. */
  async setReady(node: string, status: 'True' | 'False'): Promise<void> {
    const because = { reason: 'KubeletNotReady', message: 'it has no network' };
    const conditions = [{ type: 'Ready', status, ...because }];
    await this.api.core.patchNodeStatus({ name: node, body: { status: { conditions } } });
  }

  async #makeCluster(instances: ReadonlyMap<string, string>): Promise<void> {
    await untilValue(
      () => this.api.core.readNamespace({ name: 'kube-system' }).then(Boolean, () => false),
      (isThere) => isThere,
    );
    const workers = [...instances].filter(([machine]) => parseMachineName(machine)?.role === 'worker');
    for (const [machine, id] of workers) {
      const node = this.nodeOf(machine);
      const spec = { providerID: `aws:///us-east-1a/${id}` };
      await this.api.core.createNode({ body: { metadata: { name: node }, spec } });
      await this.setReady(node, 'True');
      const [, number = ''] = machine.split('-');
      const labels = { [SERVICE_LABEL]: 'web', [INSTANCE_NUMBER_LABEL]: String(Number(number) + 1) };
      await addPod(
        this.api,
        { namespace: 'default', node, name: `web-${number}` },
        { labels, controller: 'StatefulSet' },
      );
    }
    await holdLeaderLeases(this.api);
    await withDiscoveryEtcd(this.#plane.access.discovery, async (client) => {
      const report = { revision: 1, drained: 1, at: new Date().toISOString() };
      const border = instances.get('border-0');
      await client.put(`/borders/${border}`).value('{"name":"border-0"}');
      await client.put(`/routers/${border}`).value(JSON.stringify(report));
    });
  }

  /** Starts the workflow worker and the zone's Temporal worker. */
  async startWorkers(address: string): Promise<void> {
    const connection = await NativeConnection.connect({ address });
    const bundle = await workflowBundle();
    const workers = await Promise.all([
      Worker.create({
        connection,
        taskQueue: TASK_QUEUES.workflows,
        workflowBundle: bundle,
        ...workflowWorkerActivities(),
      }),
      Worker.create({
        connection,
        taskQueue: zoneQueue(this.manifest.zone),
        activities: createZoneQueries(this.#plane.access),
      }),
    ]);
    const running = Promise.all(workers.map((worker) => worker.run()));
    this.#stopWorkers = async () => {
      for (const worker of workers) if (worker.getState() === 'RUNNING') worker.shutdown();
      await running;
      await connection.close();
      this.#stopWorkers = () => Promise.resolve();
    };
  }

  stopWorkers = (): Promise<void> => this.#stopWorkers();
  stopCluster = (): Promise<void> => this.#plane.stop();

  async close(): Promise<void> {
    await this.#stopWorkers();
    await this.#plane.stop();
    await this.#cloud.stop();
  }
}

/** Launches one instance per machine, and returns the instance ids by machine name. */
async function launch(cloud: Cloud, machines: readonly string[]): Promise<Map<string, string>> {
  const { ec2 } = cloud.clients;
  const { Vpc } = await ec2.send(new CreateVpcCommand({ CidrBlock: '172.16.6.0/23' }));
  const place = { VpcId: Vpc?.VpcId, CidrBlock: '172.16.6.0/26', AvailabilityZone: cloud.zoneA };
  const { Subnet } = await ec2.send(new CreateSubnetCommand(place));
  const { Instances = [] } = await ec2.send(
    new RunInstancesCommand({
      ImageId: cloud.front.sourceImageId,
      SubnetId: Subnet?.SubnetId,
      InstanceType: 't3.small',
      MinCount: machines.length,
      MaxCount: machines.length,
    }),
  );
  return new Map(machines.map((machine, at) => [machine, Instances[at]?.InstanceId ?? '']));
}
