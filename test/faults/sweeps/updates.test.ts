import { sweepPart } from './tables.ts';

sweepPart('updates');
