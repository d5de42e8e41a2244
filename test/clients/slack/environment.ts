/** An environment for the bot's real commands: Temporal, the AWS emulator, a stored zone and a folder of files. */
import assert from 'node:assert/strict';
import { spawn, type ChildProcess } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { parse, stringify } from 'yaml';
import { readZoneSpec } from '../../../planning/zones/read-spec.ts';
import { manifestKey } from '../../../domain/zone/state/zone-manifest.ts';
import { servicesRecordKey } from '../../../domain/services/state/record.ts';
import { startCloud, type Cloud } from '../../activities/emulator.ts';
import { ToyOperations } from '../cli/toy-operations.ts';
import { activeZone } from '../../workflows/decisions/zones.ts';
import { recordedService } from '../../domain/recorded-service.ts';
import { startRefusingResolver, startResettingServer } from '../../planning/refusing-servers.ts';
import { ADMIN, REGION } from '../../sandbox/aws-proxy-fixture.ts';
import { until } from '../../waiting.ts';

const BUCKET = 'slack-zone-store';
const EXAMPLE = parse(
  readFileSync(join(import.meta.dirname, '../../../examples/zone.yaml'), 'utf8'),
) as object;

export class SlackEnvironment {
  /** The bot's files folder. */
  readonly files = mkdtempSync(join(tmpdir(), 'zonewright-slack-files-'));
  readonly cloud: Cloud;
  readonly temporal: ToyOperations;
  #workers: ChildProcess | undefined;

  private constructor(cloud: Cloud, temporal: ToyOperations) {
    this.cloud = cloud;
    this.temporal = temporal;
  }

  /** Stores zone03, which runs the service `web`. @param context more keys of the context */
  static async open(context: object = {}): Promise<SlackEnvironment> {
    // A context file cannot name a resolver's port, so the resolver gets a loopback address of its own. This needs root.
    const resolver = `127.53.${randomInt(256)}.${randomInt(1, 255)}`;
    await startRefusingResolver(resolver, 53);
    const [cloud, temporal] = await Promise.all([startCloud(), ToyOperations.open()]);
    const environment = new SlackEnvironment(cloud, temporal);
    temporal.writeContext(temporal.address, 'toy', {
      temporal: {
        address: temporal.address,
        namespace: 'default',
        fromMachines: await startResettingServer(),
      },
      aws: { region: REGION, endpoint: cloud.front.url },
      store: { bucket: BUCKET },
      environment: { name: 'dev', domain: 'dev.zonewright.test' },
      dns: { resolvers: [resolver] },
      ...context,
    });
    try {
      await Promise.all([cloud.bucket(BUCKET), temporal.stopWorker()]);
      await environment.#storeZone();
      return environment;
    } catch (error) {
      await environment.close();
      throw error;
    }
  }

  /** The variables that select this environment in the CLI, the bot and the workers. */
  get env(): Record<string, string> {
    return {
      ...this.temporal.env,
      AWS_ACCESS_KEY_ID: ADMIN.accessKeyId,
      AWS_SECRET_ACCESS_KEY: ADMIN.secretAccessKey,
    };
  }

  /** Writes a YAML file into the bot's folder, and returns its absolute path. */
  write(name: string, document: object): string {
    const path = join(this.files, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, stringify(document));
    return path;
  }

  writeZoneFile(name: string, changes: object): string {
    return this.write(name, { ...EXAMPLE, image: { id: this.cloud.front.sourceImageId }, ...changes });
  }

  /** Starts the product's Temporal workers for these task queues. */
  async startWorkers(hosts: string): Promise<void> {
    const main = join(import.meta.dirname, '../../../workers/main.ts');
    const workers = spawn(process.execPath, [main, '--host', hosts], {
      env: { ...process.env, ...this.env },
    });
    this.#workers = workers;
    let log = '';
    for (const stream of [workers.stdout, workers.stderr])
      stream.on('data', (chunk: Buffer) => (log += chunk.toString()));
    const isSettled = async (): Promise<boolean> => log.includes('worker ready') || workers.exitCode !== null;
    await until('the workers to start', 120, isSettled, 100);
    assert.equal(workers.exitCode, null, log);
  }

  async close(): Promise<void> {
    if (this.#workers?.kill('SIGKILL')) await once(this.#workers, 'exit');
    await Promise.all([this.temporal.close(), this.cloud.stop()]);
    rmSync(this.files, { recursive: true });
  }

  async #storeZone(): Promise<void> {
    const { spec } = await readZoneSpec(this.writeZoneFile('zone03.yaml', {}));
    const { zone, createdAt, imageId, facts, ...rest } = activeZone(spec).manifest!;
    const put = (Key: string, Body: string): Promise<unknown> =>
      this.cloud.clients.s3.send(new PutObjectCommand({ Bucket: BUCKET, Key, Body }));
    // The emulator does not have the fixture's hosted zone.
    const ownFacts = { ...facts, environmentHostedZoneId: undefined };
    const manifest = JSON.stringify({ zone, createdAt, imageId, facts: ownFacts, ...rest });
    await put(manifestKey(zone), manifest.replaceAll(imageId, this.cloud.front.sourceImageId));
    const services = { web: recordedService('web') };
    const record = { format: 1, zone, zoneCreatedAt: createdAt, updatedAt: createdAt, services };
    await put(servicesRecordKey(zone), JSON.stringify(record));
  }
}
