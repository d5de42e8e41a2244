/**
 * A client judges drawn releases with the default settings: a release succeeds exactly if the client gets the new version's
 * answers afterwards, and after a failed release it gets the old version's. `ZONEWRIGHT_RELEASES=3,17` plays those.
 */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { startHttpLoadGenerator } from '../../sandbox/load/load.ts';
import { isExhaustive, sample } from '../sampling.ts';
import { TestApplication } from '../services/applications.ts';
import { ServiceHarness } from '../services/harness.ts';
import { eventually } from '../waiting.ts';
import { drawRelease } from './drawn-releases.ts';
import { Cluster, makeZone } from './fixture.ts';
import { inOwnNetwork } from './own-network.ts';

const ALL = Array.from({ length: 200 }, (_, at) => at + 1);
const SEEDS = process.env['ZONEWRIGHT_RELEASES']?.split(',').map(Number) ?? sample('releases', ALL, 5);
const DEFAULTS = { options: { soakSeconds: undefined, giveUpSeconds: undefined } };

inOwnNetwork(
  'a release succeeds exactly if a client gets right answers afterwards',
  { file: import.meta.filename, count: SEEDS.length, seconds: isExhaustive ? 3_600 : 900 },
  () => {
    let lab, cluster;
    before(async () => {
      lab = await ServiceHarness.open(await makeZone());
      cluster = new Cluster(lab.zone);
    });
    after(() => lab.close());

    /** Twenty requests reach every pod. */
    async function assertAnswers(host, expected) {
      for (let sent = 0; sent < 20; sent++)
        assert.equal(
          (await cluster.send(host, { signal: AbortSignal.timeout(5_000) })).content.trim(),
          expected,
        );
    }

    async function play({ namespace, isGood, rate, before: old, after: next }, t) {
      const app = new TestApplication(lab, namespace);
      const host = `${namespace}.test`;
      await app.apply(old.objects);
      await eventually(() => assertAnswers(host, old.answer), 30);
      const url = `http://127.0.0.1:${lab.zone.router.httpPort}/`;
      const load = rate > 0 && startHttpLoadGenerator({ url, host, rate, keepAlive: true });
      try {
        await sleep(3_000);
        const failure = await app.apply(next.objects, DEFAULTS).then(
          () => undefined,
          (error) => (error.cause ?? error).message,
        );
        t.diagnostic(failure ?? 'released');
        assert.equal(failure === undefined, isGood, failure ?? 'the bad change was committed');
        // Old pods may still be stopping, and a program without a probe may still be starting.
        await eventually(() => assertAnswers(host, (isGood ? next : old).answer), 15, 500);
      } catch (error) {
        // The runner prints the errors only after the last seed.
        t.diagnostic(error.message);
        throw error;
      } finally {
        if (load) t.diagnostic(`failed requests: ${(await load.stop()).failed}`);
        await app.kubectl('delete', 'namespace', namespace, '--wait=false');
      }
    }

    suite('releases', { concurrency: 10 }, () => {
      for (const drawn of SEEDS.map(drawRelease)) test(drawn.title, (t) => play(drawn, t));
    });
  },
);
