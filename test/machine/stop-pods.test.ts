/** The script that stops pods at shutdown, on a machine so busy that each containerd call takes seconds. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';

const ZONE = join(import.meta.dirname, '../../examples/images/zone');
const home = mkdtempSync(join(tmpdir(), 'zonewright-stop-'));
after(() => rmSync(home, { recursive: true }));

/** Each line in `$CLOCK` is one elapsed second. `ctr` lists two containers and their pod's pause container. */
const FAKES: Readonly<Record<string, string>> = {
  date: 'wc -l < "$CLOCK"',
  sleep: 'echo >> "$CLOCK"',
  ctr: `printf '\\n\\n\\n' >> "$CLOCK"
case "$*" in
*'containers ls'*) printf 'polite\\nstubborn\\n' ;;
*'tasks ls -q'*) printf 'pause\\nstubborn\\n' ;;
*'tasks ls'*) printf 'TASK PID STATUS\\npause 1 RUNNING\\npolite 2 STOPPED\\n'; [ -n "$EASY" ] || echo stubborn 3 RUNNING ;;
*'tasks kill'*) echo "$6 $7 at $(wc -l < "$CLOCK")" >> "$CALLS" ;;
esac`,
};
for (const [name, text] of Object.entries(FAKES))
  writeFileSync(join(home, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });

function stop(easy: string): { readonly signals: readonly string[]; readonly seconds: number } {
  const clock = join(home, `clock${easy}`);
  const calls = join(home, `calls${easy}`);
  writeFileSync(clock, '');
  const env = { PATH: `${home}:${process.env['PATH']}`, CLOCK: clock, CALLS: calls, EASY: easy };
  const { status, stderr } = spawnSync('sh', [join(ZONE, 'files/stop-pods')], { env, encoding: 'utf8' });
  assert.deepEqual([status, stderr], [0, '']);
  const signals = readFileSync(calls, 'utf8').trim().split('\n');
  return {
    signals: signals.map((line) => line.split(' at ')[0] ?? '').toSorted(),
    seconds: readFileSync(clock, 'utf8').length,
  };
}

test("containers get SIGTERM, the remaining ones SIGKILL, all within systemd's stop timeout", () => {
  const { signals, seconds } = stop('');
  assert.deepEqual(signals, ['SIGKILL pause', 'SIGKILL stubborn', 'SIGTERM polite', 'SIGTERM stubborn']);
  const unit = readFileSync(join(ZONE, 'units/zonewright-pods.service'), 'utf8');
  const limit = Number(/^TimeoutStopSec=(\d+)$/m.exec(unit)?.[1]);
  assert.ok(seconds < limit, `${seconds} s of ${limit}`);
});

test('the script does not wait once all containers have exited', () => {
  assert.ok(stop('yes').seconds < stop('').seconds);
});
