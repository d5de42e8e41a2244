/** Measures the router and Traefik on the same Ingresses, and sends the measurements to the parent. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import pMap from 'p-map';
import { startHttpLoadGenerator } from '../../sandbox/load/load.ts';
import {
  Cluster,
  ingress,
  makeZone,
  outsideService,
  startTraefik,
  TRAEFIK_PORT,
} from '../../test/ingress/fixture.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { Measurements } from '../measurement.ts';

const INGRESSES = 1_000;
const BACKEND_PORT = 8_080;
const WARM_UP_SECONDS = 1;
const RUN_SECONDS = 5;
const { repeat } = JSON.parse(process.argv[2] ?? '') as { readonly repeat: number };

const figures = new Measurements();
const zone = await makeZone();
const folder = mkdtempSync(join(tmpdir(), 'zonewright-bench-'));
await zone.start();
const cluster = new Cluster(zone);
const traefik = await startTraefik(zone);
const PORTS = Object.entries({ zonewright: zone.router.httpPort, Traefik: TRAEFIK_PORT });
let sites = 0;
try {
  await startBackend();
  await cluster.apply('sites');
  await untilServed(await addSite());
  await measureThroughput('1 Ingress', 'site-1.test');
  await measureThroughput('1 Ingress, POST', 'site-1.test', 'POST');
  await pMap(Array.from({ length: INGRESSES - 2 }), addSite, { concurrency: 8 });
  await untilServed(await addSite());
  while ((await cluster.addressesOf('sites', `site-${INGRESSES}`)).length === 0) await sleep(1_000);
  await sleep(5_000);
  await measureThroughput('1,000 Ingresses', 'site-500.test');
  await measureChanges();
} finally {
  traefik.kill('SIGKILL');
  await zone.stop();
  rmSync(folder, { recursive: true });
}
process.send?.(figures.all(), () => process.exit(0));

/** HAProxy answers faster than either proxy can ask. */
async function startBackend(): Promise<void> {
  const lines = [
    'frontend answer',
    'mode http',
    'timeout client 60s',
    `bind :${BACKEND_PORT}`,
    'http-request return status 200 content-type text/plain string ok',
  ];
  writeFileSync(join(folder, 'backend.cfg'), `global\nnbthread 1\nmaxconn 2000\n${lines.join('\n')}\n`);
  await zone.run('haproxy', ['-db', '-f', join(folder, 'backend.cfg')]);
}

/** Returns the host of a new Ingress with its own Service. */
async function addSite(): Promise<string> {
  const name = `site-${(sites += 1)}`;
  for (const one of [
    ...outsideService(name, BACKEND_PORT),
    ingress(name, [[`${name}.test`, '/', 'Prefix', name]]),
  ])
    await cluster.api.create(one, 'sites');
  return `${name}.test`;
}

async function untilServed(host: string): Promise<void> {
  for (const [, port] of PORTS) await cluster.until(host, 200, { port });
}

/** The ratios come from adjacent runs, which the computer's other work affects alike. */
async function measureThroughput(group: string, host: string, method: Method = 'GET'): Promise<void> {
  for (const [, port] of PORTS) await runWrk(port, host, method, WARM_UP_SECONDS);
  for (let round = 0; round < repeat; round++) {
    const byPort = new Map<number, Throughput>();
    for (const [tool, port] of round % 2 === 0 ? PORTS : PORTS.toReversed()) {
      const one = await runWrk(port, host, method, RUN_SECONDS);
      byPort.set(port, one);
      figures.add(`${tool}: requests`, one.perSecond, { unit: 'per s', group });
      figures.add(`${tool}: 99th percentile`, one.p99Ms, { unit: 'ms', group });
    }
    const ratioOf = (figure: keyof Throughput): number =>
      (byPort.get(zone.router.httpPort)?.[figure] ?? NaN) / (byPort.get(TRAEFIK_PORT)?.[figure] ?? NaN);
    const about = { unit: 'times', group } as const;
    figures.add('ratio: requests', ratioOf('perSecond'), {
      ...about,
      ...(method === 'GET' && { minimum: 2 }),
    });
    figures.add('ratio: 99th percentile', ratioOf('p99Ms'), {
      ...about,
      ...(method === 'GET' && { target: 1 }),
    });
  }
}

type Method = 'GET' | 'POST';

interface Throughput {
  readonly perSecond: number;
  readonly p99Ms: number;
}

async function runWrk(port: number, host: string, method: Method, seconds: number): Promise<Throughput> {
  const script = join(folder, 'post.lua');
  writeFileSync(script, 'wrk.method = "POST"\nwrk.body = "order=1"\n');
  const { stdout } = await promisify(execFile)(await obtainToolByName('wrk'), [
    '-t1',
    '-c32',
    `-d${seconds}s`,
    '--latency',
    '-H',
    `Host: ${host}`,
    ...(method === 'POST' ? ['-s', script] : []),
    `http://127.0.0.1:${port}/`,
  ]);
  if (/Non-2xx|Socket errors/.test(stdout)) throw new Error(`Requests to port ${port} failed: ${stdout}`);
  const [, latency, unit = ''] = /^ +99% +([\d.]+)(\w+)/m.exec(stdout) ?? [];
  return {
    perSecond: Number(/Requests\/sec: +(\S+)/.exec(stdout)?.[1]),
    p99Ms: Number(latency) * ({ us: 0.001, ms: 1, s: 1_000 }[unit] ?? NaN),
  };
}

async function measureChanges(): Promise<void> {
  const group = '1,000 Ingresses';
  const loads = PORTS.map(([tool, port]) => ({
    tool,
    load: startHttpLoadGenerator({
      url: `http://127.0.0.1:${port}/`,
      host: 'site-500.test',
      rate: 100,
      keepAlive: true,
    }),
  }));
  for (let round = 0; round < 3 * repeat; round++) {
    const host = await addSite();
    await Promise.all(
      PORTS.map(([tool, port]) =>
        figures.time(`${tool}: one more is served`, () => cluster.until(host, 200, { port }), {
          group,
          ...(tool === 'zonewright' && { target: 2 }),
        }),
      ),
    );
    await sleep(2_000);
  }
  for (const { tool, load } of loads)
    figures.add(`${tool}: failed requests`, (await load.stop()).failed, { unit: 'calls', group });
}
