import { sweepPart } from './tables.ts';

sweepPart('zones');
