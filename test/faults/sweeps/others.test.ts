import { sweepPart } from './tables.ts';

sweepPart('others');
