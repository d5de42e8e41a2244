import { sweepPart } from './tables.ts';

sweepPart('etcd');
