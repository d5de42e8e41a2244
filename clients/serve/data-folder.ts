import { join, resolve } from 'node:path';
import { configHome } from '../../connections/contexts.ts';

/** The folder in which `serve` keeps a context's Temporal database and lock, and `init` puts the zone proxy's CA. */
export const dataFolder = (contextName: string): string => resolve(join(configHome(), 'data', contextName));
