import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { createToolBuildContext } from '../../toolchain/build-context.ts';
import { unpackPackages, writeDebianSources } from '../../toolchain/debian-archive.ts';
import { haproxy } from '../../toolchain/haproxy.ts';

const skip = !existsSync('/usr/bin/apt-get') && 'needs apt';

test(
  "Debian 12's packages are unpacked with keys from the host's own archive, as on Ubuntu",
  { skip },
  async (t) => {
    const folder = mkdtempSync(join(tmpdir(), 'zonewright-archive-'));
    t.after(() => rmSync(folder, { recursive: true }));
    process.env['ZONEWRIGHT_CACHE'] = folder;
    const { context, close } = createToolBuildContext(haproxy, { onProgress: () => {} }, assert.fail);
    t.after(close);
    await unpackPackages(['base-files'], join(folder, 'root'), context, await writeDebianSources(context));
    assert.match(readFileSync(join(folder, 'root/etc/debian_version'), 'utf8'), /^12\./);

    process.env['ZONEWRIGHT_DEBIAN_MIRROR'] = 'https://mirror.example.com/debian/';
    assert.match(
      readFileSync(await writeDebianSources(context), 'utf8'),
      /^deb \S+ https:\/\/mirror.example.com\/debian bookworm main\n.* https:\/\/mirror.example.com\/debian-security bookworm-security main\n$/,
    );
    process.env['ZONEWRIGHT_DEBIAN_MIRROR'] = 'mirror.example.com';
    await assert.rejects(
      writeDebianSources(context),
      /ZONEWRIGHT_DEBIAN_MIRROR is "mirror.example.com"; expected the URL/,
    );
  },
);
