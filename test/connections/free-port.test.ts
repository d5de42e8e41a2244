import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { findFreeLocalPort } from '../../connections/free-port.ts';

const skip = process.platform !== 'linux' && 'needs Linux';

test('no port is given out twice, or from the range of outgoing connections', { skip }, async () => {
  const ports = await Promise.all(Array.from({ length: 400 }, findFreeLocalPort));
  assert.equal(new Set(ports).size, ports.length);
  const [firstEphemeral] = readFileSync('/proc/sys/net/ipv4/ip_local_port_range', 'utf8').split(/\s/);
  assert.ok(Math.max(...ports) < Number(firstEphemeral));
});
