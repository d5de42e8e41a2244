/** Deprecated path of `workers/health.ts`, which health checks written for 0.1.0 run. */
import { pathToFileURL } from 'node:url';
import { modulePath } from '../bin/installation.ts';
import { printDeprecationWarning } from '../connections/deprecation.ts';

printDeprecationWarning('clients/worker-health.ts: run workers/health.ts');
// Loaded by path, as a program, because clients do not depend on `workers/`.
await import(pathToFileURL(modulePath('workers/health.ts')).href);
