/** The process of a batch. Each file becomes a test, so that its own tests and hooks end before the next file is loaded. */
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';

const { paths, fixture } = JSON.parse(process.argv.pop());
const environment = { ...process.env };

if (fixture) await import(pathToFileURL(fixture).href);
for (const path of paths)
  test(path, async () => {
    for (const name of Object.keys(process.env)) delete process.env[name];
    Object.assign(process.env, environment);
    process.argv[1] = path;
    await import(pathToFileURL(path).href);
  });
