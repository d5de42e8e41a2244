import { sweepPart } from './tables.ts';

sweepPart('nodes');
